/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "find/output.h"

#include "core/env.h"
#include "journal/changes.h"
#include "journal/tree.h"

struct output {
    const struct arguments *arguments;
    FILE *file;
};

static void text_put(const struct output *output, const char *text)
{
    for (; *text; text++)
        if (!output->arguments->is_raw && strchr(" %\n", *text))
            fprintf(output->file, "%%%02X", (unsigned)*text);
        else
            fputc(*text, output->file);
}

static void path_put(const struct output *output, const char *path)
{
    const char *prefix = output->arguments->prefix;

    if (*prefix && strcmp(prefix, ".") != 0) {
        text_put(output, prefix);
        if (prefix[strlen(prefix) - 1] != '/')
            fputc('/', output->file);
    }
    text_put(output, *path ? path : ".");
}

static int line_put(const struct output *output, const char *tag, const char *path,
                    const char *new_path)
{
    fprintf(output->file, "%s%s", tag, *tag ? output->arguments->separator : "");
    path_put(output, path);
    if (new_path) {
        fputs(output->arguments->separator, output->file);
        path_put(output, new_path);
    }
    return fputc('\n', output->file) < 0 ? -errno : 0;
}

static int change_put(void *arg, enum change_kind kind, const char *path, const char *new_path)
{
    static const char *const tags[] = { "NEW", "MODIFY", "RENAME", "DELETE" };
    const struct output *output = arg;

    return kind == CHANGE_MODIFY && output->arguments->only_names
               ? 0
               : line_put(output, tags[kind], path, new_path);
}

static int entry_put(void *arg, const char *path, const struct iatt *stat)
{
    const struct output *output = arg;

    return strcmp(output->arguments->type, S_ISDIR(stat->mode) ? "f" : "d") == 0
               ? 0
               : line_put(output, output->arguments->tag, path, NULL);
}

static int lines_write(struct output *output, struct graph *graph, struct feed *feed,
                       char why[FEED_WHY_SIZE])
{
    int ret = feed ? changes_list(graph, feed, change_put, output)
                   : tree_walk(graph, &gfid_root, "", entry_put, output);
    const enum feed_verdict verdict = feed ? feed_judge(feed, why) : FEED_COMPLETE;

    if (verdict != FEED_COMPLETE)
        return verdict == FEED_LOST ? -ESTALE : -ENOTCONN;
    if (ret == 0 && (fflush(output->file) != 0 || ferror(output->file)))
        ret = errno ? -errno : -EIO;
    if (ret < 0)
        snprintf(why, FEED_WHY_SIZE, "%s", strerror(-ret));
    return ret == -ESTALE ? -EIO : ret;
}

static void directories_make(char *path)
{
    for (char *slash = path + 1; (slash = strchr(slash, '/')) != NULL; *slash++ = '/') {
        *slash = '\0';
        (void)env_mkdirat(AT_FDCWD, path, 0777); /* the open tells what is wrong */
    }
}

/* The file that a symlink leads to, or NULL. /dev/stdout and its like name an open file, which must
 * not be replaced. */
static char *target_of(const char *path)
{
    return strncmp(path, "/dev/", strlen("/dev/")) == 0 ||
                   strncmp(path, "/proc/", strlen("/proc/")) == 0
               ? NULL
               : realpath(path, NULL);
}

/* A pipe or a device, such as /dev/stdout, is written directly. */
int output_write(const struct arguments *arguments, struct graph *graph, struct feed *feed,
                 char why[FEED_WHY_SIZE])
{
    struct output output = { .arguments = arguments };
    AUTO_FREE char *target = target_of(arguments->outfile);
    const char *path = target ?: arguments->outfile;
    AUTO_FREE char *draft = NULL;
    struct stat st;

    const bool is_direct = env_fstatat(AT_FDCWD, path, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                           !S_ISREG(st.st_mode);
    if (asprintf(&draft, is_direct ? "%s" : "%s.%d.tmp", path, (int)env_pid()) < 0)
        return -ENOMEM;
    directories_make(draft);
    output.file = fopen(draft, is_direct ? "we" : "wxe");
    int ret = output.file ? 0 : -errno;
    *why = '\0';
    if (output.file) {
        ret = lines_write(&output, graph, feed, why);
        if (ret == 0 && !is_direct)
            ret = env_fsync(fileno(output.file), false)
                      ?: env_renameat2(AT_FDCWD, draft, AT_FDCWD, path, 0);
        fclose(output.file);
        if (ret < 0 && !is_direct)
            (void)env_unlinkat(AT_FDCWD, draft, 0); /* it is of no use to anybody */
    }
    if (ret < 0 && !*why)
        snprintf(why, FEED_WHY_SIZE, "cannot write %.300s: %s", arguments->outfile, strerror(-ret));
    return ret;
}
