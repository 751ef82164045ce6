/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/peer_accept.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/base/local_file.h"
#include "mgmt/config/records/access.h"
#include "rpc/json_fields.h"

#define FOLDER "mortar"
#define FILE_NAME "accepted-hosts"

char *accepted_hosts_read(const struct glusterd *glusterd)
{
    json_auto_t *file = NULL;
    const int ret = local_file_read(glusterd->paths.work_dir, FOLDER, FILE_NAME, &file);

    return strdup(ret < 0 ? NO_HOST : command_text(file, "hosts", NO_HOST));
}

int accepted_hosts_write(const struct glusterd *glusterd, const char *list)
{
    if (strcmp(list, NO_HOST) == 0)
        return local_file_remove(glusterd->paths.work_dir, FOLDER, FILE_NAME);
    json_auto_t *file = json_pack("{s:s}", "hosts", list);
    return file ? local_file_write(glusterd->paths.work_dir, FOLDER, FILE_NAME, file) : -ENOMEM;
}

/* Root on this host could run the command. */
bool peer_is_accepted(const struct glusterd *glusterd, struct rpc_conn *conn)
{
    const struct admission_caller caller = { .peer = rpc_conn_address(conn), .subdir = "/" };
    uid_t owner;

    if (address_is_unprivileged(caller.peer))
        return false;
    if (rpc_conn_owner(conn, &owner) == 0)
        return owner == 0 || owner == geteuid();
    AUTO_FREE char *list = accepted_hosts_read(glusterd);
    return admission_list_match(list, &caller) > 0 ||
           admission_list_match(glusterd->accepted_hosts, &caller) > 0;
}
