/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages of NFS 3, MOUNT 3 and NLM 4 (RFC 1813), NFSACL 3, the status monitor and portmap 2.
 *
 * Every variable-length item has a bound. Names are opaque, so that a NUL in one can be refused.
 * Results lack their leading status word. Lists are written entry by entry: generated code would
 * recurse. The data of READ and WRITE follows the structures here and is never copied. */

const NFS_HANDLE_MAX = 64;
const NFS_TEXT_MAX = 4096;
const NFS_ACL_MAX = 1024;
const NLM_OBJECT_MAX = 1024;

struct nfs_fh { opaque data<NFS_HANDLE_MAX>; };
struct nfs_text { opaque data<NFS_TEXT_MAX>; };
struct nfs_time { unsigned sec; unsigned nsec; };

/* --- attributes --- */

enum nfs_type {
    NFS_REGULAR = 1, NFS_DIRECTORY = 2, NFS_BLOCK = 3, NFS_CHARACTER = 4, NFS_SYMLINK = 5,
    NFS_SOCKET = 6, NFS_FIFO = 7
};

struct nfs_attr {
    nfs_type type;
    unsigned mode; unsigned nlink; unsigned uid; unsigned gid;
    uint64_t size; uint64_t used;
    unsigned major; unsigned minor;
    uint64_t fsid; uint64_t fileid;
    nfs_time atime; nfs_time mtime; nfs_time ctime;
};
struct nfs_pre_attr { uint64_t size; nfs_time mtime; nfs_time ctime; };

enum nfs_time_how { NFS_KEEP_TIME = 0, NFS_SERVER_TIME = 1, NFS_CLIENT_TIME = 2 };
union nfs_set_time switch (nfs_time_how how) {
case NFS_CLIENT_TIME: nfs_time value;
case NFS_SERVER_TIME: void;
case NFS_KEEP_TIME: void;
};
struct nfs_set_attr {
    unsigned *mode; unsigned *uid; unsigned *gid;
    uint64_t *size;
    nfs_set_time atime; nfs_set_time mtime;
};

/* --- NFS arguments: each begins with a handle --- */

struct nfs_name { nfs_fh dir; nfs_text name; };
struct nfs_setattr_args { nfs_fh file; nfs_set_attr attr; nfs_time *guard; };
struct nfs_mask_args { nfs_fh file; unsigned mask; };
struct nfs_range_args { nfs_fh file; uint64_t offset; unsigned count; };

enum nfs_stability { NFS_UNSTABLE = 0, NFS_DATA_SYNC = 1, NFS_FILE_SYNC = 2 };
struct nfs_write_args {
    nfs_fh file; uint64_t offset; unsigned count; nfs_stability stability; unsigned data_bytes;
};

enum nfs_create_mode { NFS_UNCHECKED = 0, NFS_GUARDED = 1, NFS_EXCLUSIVE = 2 };
union nfs_create_how switch (nfs_create_mode mode) {
case NFS_UNCHECKED:
case NFS_GUARDED: nfs_set_attr attr;
case NFS_EXCLUSIVE: uint64_t verifier;
};
struct nfs_create_args { nfs_name where; nfs_create_how how; };
struct nfs_mkdir_args { nfs_name where; nfs_set_attr attr; };
struct nfs_symlink_args { nfs_name where; nfs_set_attr attr; nfs_text target; };

struct nfs_device { nfs_set_attr attr; unsigned major; unsigned minor; };
union nfs_node switch (nfs_type type) {
case NFS_BLOCK:
case NFS_CHARACTER: nfs_device device;
case NFS_SOCKET:
case NFS_FIFO: nfs_set_attr attr;
default: void;
};
struct nfs_mknod_args { nfs_name where; nfs_node node; };
struct nfs_rename_args { nfs_name from; nfs_name to; };
struct nfs_link_args { nfs_fh file; nfs_name to; };
struct nfs_readdir_args { nfs_fh dir; uint64_t cookie; uint64_t verifier; unsigned count; };
struct nfs_readdirplus_args { nfs_readdir_args names; unsigned total_count; };

/* --- NFS results: what follows the attributes --- */

struct nfs_read_result { unsigned count; bool eof; unsigned data_bytes; };
struct nfs_write_result { unsigned count; nfs_stability stability; uint64_t verifier; };
struct nfs_entry { bool follows; uint64_t fileid; nfs_text name; uint64_t cookie; };
struct nfs_fsstat_result {
    uint64_t bytes; uint64_t free_bytes; uint64_t available_bytes;
    uint64_t files; uint64_t free_files; uint64_t available_files;
    unsigned valid_s;
};
struct nfs_transfer_sizes { unsigned largest; unsigned preferred; unsigned multiple; };
struct nfs_fsinfo_result {
    nfs_transfer_sizes reads; nfs_transfer_sizes writes; unsigned readdir_bytes;
    uint64_t file_bytes_max; nfs_time resolution; unsigned properties;
};
struct nfs_pathconf_result {
    unsigned links_max; unsigned name_max;
    bool refuses_long_names; bool restricts_chown; bool ignores_case; bool preserves_case;
};

/* --- NFSACL --- */

struct nfs_acl_entry { unsigned tag; unsigned id; unsigned permissions; };
struct nfs_acl { unsigned count; nfs_acl_entry entries<NFS_ACL_MAX>; };
struct nfs_setacl_args { nfs_fh file; unsigned mask; nfs_acl own; nfs_acl inherited; };

/* --- RQUOTA --- */

struct rquota_user_args { nfs_text path; unsigned id; };
struct rquota_args { nfs_text path; unsigned type; unsigned id; };
struct rquota_result {
    unsigned block_bytes; bool is_active;
    unsigned blocks_hard; unsigned blocks_soft; unsigned blocks;
    unsigned files_hard; unsigned files_soft; unsigned files;
    unsigned blocks_grace_s; unsigned files_grace_s;
};

/* --- NLM --- */

enum nlm_status {
    NLM_GRANTED = 0, NLM_DENIED = 1, NLM_NO_LOCKS = 2, NLM_BLOCKED = 3, NLM_GRACE_PERIOD = 4,
    NLM_DEADLOCK = 5, NLM_READ_ONLY = 6, NLM_STALE = 7, NLM_TOO_BIG = 8, NLM_FAILED = 9
};
struct nlm_object { opaque data<NLM_OBJECT_MAX>; };
struct nlm_caller { nlm_object name; nfs_fh file; nlm_object owner; };
struct nlm_lock { nlm_caller caller; unsigned pid; uint64_t offset; uint64_t bytes; };
struct nlm_test_args { nlm_object cookie; bool exclusive; nlm_lock lock; };
struct nlm_cancel_args { nlm_object cookie; bool block; bool exclusive; nlm_lock lock; };
struct nlm_lock_args { nlm_cancel_args request; bool reclaim; unsigned state; };
struct nlm_unlock_args { nlm_object cookie; nlm_lock lock; };
struct nlm_share_args {
    nlm_object cookie; nlm_caller caller; unsigned deny; unsigned access; bool reclaim;
};
struct nlm_result { nlm_object cookie; nlm_status status; };
struct nlm_holder {
    bool exclusive; unsigned pid; nlm_object owner; uint64_t offset; uint64_t bytes;
};

/* --- the status monitor and portmap --- */

struct nsm_change { nlm_object name; unsigned state; };
struct nsm_callback_args { nsm_change change; opaque token[16]; };
struct nsm_watch {
    nfs_text host; nfs_text callback_host; unsigned number; unsigned vers; unsigned procedure;
};
struct nsm_monitor_args { nsm_watch watch; opaque token[16]; };
struct portmap_entry { unsigned number; unsigned vers; unsigned protocol; unsigned port; };
struct rpcbind_entry { unsigned number; unsigned vers; nfs_text network; nfs_text address;
                       nfs_text owner; };
