/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the process is there for: the graph of a volume file, served or mounted, until a signal or
 * an unmount ends it.
 *
 *     struct service service = { .args = &args, .signal_fd = fd };
 *     ret = lanes_run(service_main, &service);  ...  return service.status;
 */
#pragma once

#include <pthread.h>

#include "core/sync.h"
#include "daemon/args.h"
#include "volume/follow.h"

struct control;
struct fuse;
struct manager;
struct metrics;

enum service_origin {
    ORIGIN_COMMAND,
    ORIGIN_HAND_OVER, /* it takes a running mount over */
    ORIGIN_CRASH,     /* it recovers one */
};

struct service {
    const struct args *args;
    const char *volfile_id;  /* NULL: that of the command line */
    int signal_fd;
    int status;              /* of the process, afterwards */
    uint64_t began_ns;
    enum service_origin origin;

    struct graph *graph;
    struct fuse *fuse;
    struct manager *manager; /* NULL: the volume file is a local one */
    struct control *control; /* NULL: no -S */
    struct metrics *metrics; /* NULL: no --metrics-port */
    struct follow follow;    /* the volume file */
    char *text;              /* of it, as read */
    char *inherited_text;    /* the predecessor's, until the graph is made */
    char *contacts;          /* likewise; see handover/contacts.h */
    struct fmutex work;      /* held while somebody looks at the graph, or the stop ends it */
    _Atomic bool is_running; /* the graph serves; stays so under `work` */
    pthread_mutex_t mutex;   /* what follows */
    struct fcond changed;
    bool has_tried_start;
    bool child_is_up, is_refused, is_useless, must_stop; /* is_useless: no TLS as we need it */
};

/* A lane's first fiber: starts, reports, waits, stops, and ends the lanes. */
void service_main(void *arg);
/* The graph alone, in a process that has several. Close it after a failure too. */
must_check int service_open(struct service *service);
void service_close(struct service *service);
/* Ends it soon, as SIGTERM does. */
void service_end(struct service *service) nowait;
/* During the start: ends the graph, and makes the same again without starting it. */
must_check int service_graph_replace(struct service *service);

enum service_signals { SERVICE_SIGNALS_MAX = 8 };
extern const int service_signals[SERVICE_SIGNALS_MAX];
extern const int service_signal_count;
/* Whether glusterd's connection is lost. It is then made again at once. */
bool service_hurry(struct service *service) nowait;
/* Waits for that connection, fetches the volume file and tries to apply it. */
must_check int service_refresh(struct service *service, uint64_t until_ns);
