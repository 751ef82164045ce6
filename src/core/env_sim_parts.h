/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Between the simulator's parts. All of it runs on the one lane.
 *
 *     if (sim_random(8) == 0) ...              // one time in eight, by the seed
 */
#pragma once

#include "core/env_internal.h"
#include "core/env_sim.h"

enum {
    SIM_FDS_MAX = 20000 /* of the kernel's, for all hosts: a brick may keep thousands */
};

uint32_t sim_random(uint32_t below) nowait;
/* Ends the running fiber, or job of a worker, without any cleaning up. */
_Noreturn void sim_end_self(void);
void sim_jobs_forget(unsigned host);

/* env_sim_host.c */
void sim_hosts_reset(void);
/* Whether the call that is about to be made fails by sim_fail_at. */
bool sim_meets_fault(enum sim_fault kind);
void sim_fd_closed(int fd) nowait;

/* env_sim_disk.c: before and after a call on files of this host */
struct sim_disk;
must_check int sim_disk_before(struct sim_disk *disk, struct env_file_call *call);
long sim_disk_after(struct sim_disk *disk, struct env_file_call *call, long ret);
must_check int sim_disk_new(const char *directory, const char *attic, struct sim_disk **ret_disk);
void sim_disk_free(struct sim_disk *disk);
void sim_disk_commit(struct sim_disk *disk); /* nothing up to now is undone any more */
void sim_disk_forget(struct sim_disk *disk); /* undoes what a power loss may */
void sim_disk_spoil(struct sim_disk *disk, enum sim_damage damage, const char *path,
                    uint64_t offset);

/* env_sim_net.c */
void sim_net_reset(void);
/* The host is gone: its connections end at their other ends, or (power loss) say nothing more. */
void sim_net_forget(unsigned host, bool is_power_loss);
void sim_net_boot(unsigned host); /* it answers again: for what it does not know, with resets */
int sim_resolve(const char *host, uint16_t port, int family, struct env_address *ret_addresses,
                int max);
int sim_listen(const struct env_address *address, int backlog);
int sim_local_address(int fd, struct env_address *ret_address);
int sim_accept(int listener, struct env_address *ret_peer);
int sim_connect(const struct env_address *address, const struct env_address *bind,
                uint64_t until_ns, const _Atomic bool *is_given_up);
ssize_t sim_send(int fd, const struct iovec *iov, int count);
ssize_t sim_recv(int fd, void *buffer, size_t bytes);
ssize_t sim_recv_all(int fd, const struct iovec *iov, int count);
int sim_shutdown(int fd);
int sim_close(int fd);
int sim_tcp_options(int fd, const struct env_tcp *options);
int sim_peer_creds(int fd, struct env_creds *ret_creds);
int sim_transfer(int fd, struct env_transfer *ret_transfer); /* only on a link with a rate */
bool sim_link_is_full(int fd);
void sim_limit_unsent(int fd, uint32_t bytes);
