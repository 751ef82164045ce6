/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/secondary/keys.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "core/small_file.h"
#include "rpc/georep.h"

#define KEY_TYPE "ssh-ed25519 "
#define LINE_START "restrict,command=\""

enum {
    KEY_LENGTH = 68, /* in base64 */
    LINE_SIZE = 2 * PATH_MAX,
    AGENT_SIZE = 512,
};

/* Only the key itself is taken from a line, so that no line can bring options. */
json_t *keys_read(FILE *in)
{
    json_auto_t *keys = json_array();
    const size_t type_length = strlen(KEY_TYPE);
    char line[512];

    while (fgets(line, sizeof(line), in))
        if (strncmp(line, KEY_TYPE, type_length) != 0 ||
            strspn(line + type_length, LETTERS "+/") != KEY_LENGTH ||
            json_array_append_new(keys, json_stringn(line, type_length + KEY_LENGTH)) < 0)
            return NULL;
    return json_array_size(keys) > 0 ? TAKE(keys) : NULL;
}

static int line_append(FILE *file, const char *wanted)
{
    AUTO_FREE char *line = NULL;
    bool has_ended = true;
    size_t size = 0;

    rewind(file);
    for (ssize_t length; (length = getline(&line, &size, file)) > 0;) {
        if (strcmp(line, wanted) == 0)
            return 0;
        has_ended = line[length - 1] == '\n';
    }
    return ferror(file) || fprintf(file, "%s%s", has_ended ? "" : "\n", wanted) < 0 ||
                   fflush(file) != 0 || fsync(fileno(file)) < 0
               ? -errno
               : 0;
}

static int lines_add(FILE *file, const char *agent, const json_t *keys)
{
    AUTO_FREE char *program = realpath("/proc/self/exe", NULL);
    char line[LINE_SIZE];
    int ret = !program ? -errno : program[strspn(program, LETTERS "/._+-")] ? -EILSEQ : 0;

    for (size_t i = 0; ret == 0 && i < json_array_size(keys); i++) {
        snprintf(line, sizeof(line), LINE_START "%s%s%s\n", program, agent,
                 json_string_value(json_array_get(keys, i)));
        ret = line_append(file, line);
    }
    return ret;
}

/* Returns how many it has left out. */
static int others_copy(FILE *from, FILE *to, const char *agent)
{
    AUTO_FREE char *line = NULL;
    size_t size = 0;
    int count = 0;

    rewind(from);
    for (ssize_t length; (length = getline(&line, &size, from)) > 0;)
        if (strstr(line, LINE_START) && strstr(line, agent))
            count++;
        else if (fwrite(line, (size_t)length, 1, to) != 1)
            return -errno;
    return ferror(from) || fflush(to) != 0 ? -errno : count;
}

/* A crash must not cost the administrator's own keys. The file may be a symbolic link. */
static int lines_remove(FILE *file, const char *path, const char *agent)
{
    AUTO_FREE char *target = realpath(path, NULL);
    AUTO_FREE char *text = NULL;
    char draft[PATH_MAX + 16];
    size_t bytes = 0;
    struct stat st;

    if (!target || fstat(fileno(file), &st) < 0)
        return -errno;
    FILE *copy = open_memstream(&text, &bytes);
    if (!copy)
        return -ENOMEM;
    const int ret = others_copy(file, copy, agent);
    if (fclose(copy) != 0)
        return -ENOMEM;
    if (ret <= 0)
        return ret;
    snprintf(draft, sizeof(draft), "%s.%d", target, (int)getpid());
    return small_file_replace(
        &(struct small_file){ AT_FDCWD, target, text, bytes, st.st_mode & 0777, .draft = draft });
}

int keys_change(const char *volume, const char *primary, const json_t *keys, char path[PATH_MAX])
{
    const struct passwd *user = getpwuid(geteuid());
    char agent[AGENT_SIZE];

    snprintf(agent, sizeof(agent), " " GSYNCD_VERB " agent %s %s\" ", volume, primary);
    snprintf(path, PATH_MAX, "%s/.ssh", user ? user->pw_dir : "~");
    if (!user)
        return -ENOENT;
    (void)mkdir(path, 0700); /* opening it reports a failure */
    AUTO_FD dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return -errno;
    (void)flock(dir, LOCK_EX); /* against other sessions; a home on NFS may refuse */
    snprintf(path, PATH_MAX, "%s/.ssh/authorized_keys", user->pw_dir);
    FILE *file = fopen(path, "a+e");
    if (!file)
        return -errno;
    int ret = keys ? lines_add(file, agent, keys) : lines_remove(file, path, agent);
    return fclose(file) != 0 ? -errno : ret;
}
