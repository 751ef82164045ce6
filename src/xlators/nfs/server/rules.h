/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options of one exported volume: who may use which part of it, and as which user. A change of
 * options makes new rules; requests keep those that they began with. */
#pragma once

#include "core/address.h"
#include "core/option.h"

enum {
    NFS_DECISIONS = 64
};

struct nfs_directory { /* an entry of nfs.export-dir */
    const char *path;  /* "/a/b"; "" for the root */
    const char *hosts; /* "a|b" */
    uint32_t scope;    /* as in struct nfs_handle */
};

struct nfs_decision {
    char host[INET6_ADDRSTRLEN];
    uint32_t scope;
    uint64_t made_ns;
    bool is_allowed;
};

struct nfs_rules {
    _Atomic unsigned refs;
    bool is_suspended; /* the volume is stopped: clients wait */
    bool is_read_only, allows_any_port, allows_auth_unix, allows_auth_null;
    bool squashes_root, squashes_all, syncs_metadata, looks_up_names;
    uint32_t anonymous_uid, anonymous_gid;
    char *allow, *reject, *also_reject, *directory_text;
    struct nfs_directory *directories; /* point into directory_text */
    unsigned directory_count;
    pthread_mutex_t mutex; /* of the decisions, which are cached because they may need DNS */
    struct nfs_decision decisions[NFS_DECISIONS];
};

/* The option whose key is `pattern` with the volume's name in place of its '*'. */
const char *nfs_volume_option(const struct option_set *options, const char *pattern,
                              const char *volume, const char *fallback) nowait;
/* -EINVAL: nfs.export-dir is malformed, or a netgroup is to be rejected. */
must_check int nfs_rules_new(const struct option_set *options, const char *volume,
                             struct nfs_rules **ret_rules) nowait;
void nfs_rules_unref(struct nfs_rules *rules) nowait;
AUTO_DEFINE(nfs_rules, nfs_rules_unref)

/* Removes repeated and trailing slashes, and "." components, from an absolute path. -EACCES: it
 * has a ".." component. */
must_check int nfs_path_normalize(char *path) nowait;
/* The scope of handles below an exported directory. Never 0. */
uint32_t nfs_scope_of(const char *path, size_t bytes) nowait;
/* The innermost entry that contains a normalized path, or NULL. */
const struct nfs_directory *nfs_rules_directory(const struct nfs_rules *rules, const char *path)
    nowait;
bool nfs_rules_allow(struct nfs_rules *rules, const struct env_address *peer, uint32_t scope,
                     uint64_t cache_ns);
/* The same, whatever its port. */
bool nfs_rules_allow_host(struct nfs_rules *rules, const struct env_address *peer, uint32_t scope,
                          uint64_t cache_ns);
