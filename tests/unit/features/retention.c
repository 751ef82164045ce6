/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/worm with worm-file-level: the states of a file over time, and who is exempt. */
#include <errno.h>

#include "fixture.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "xlators/features/worm/worm.h"

extern const struct xlator_type xlator_features_worm;

struct scene {
    struct fixture *fx;
    struct client *client;
    struct inode *dir, *file;
    struct dict *xattrs;
    struct iatt stat;
    int64_t now_s;
    int32_t pid;
};

static int answer(struct fixture *fx, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct scene *scene = fx->arg;

    (void)call;
    if (op == FOP_LOOKUP || (op == FOP_STAT && fop_subject(op, args) == scene->file)) {
        *fop_reply_stat(op, reply) = scene->stat;
        *fop_reply_xdata(op, reply) = dict_copy(scene->xattrs);
    }
    return 0;
}

/* A file that has not been written for idle_s, and whose atime is until_s from now. */
static void scene_begin(struct scene *scene, const char *xattr, const char *value, int idle_s,
                        int until_s)
{
    struct fixture *fx = fixture_new(&xlator_features_worm,
                                     (const char *[]){ "worm-file-level", "on", NULL });
    const int64_t now_s = env_wallclock().tv_sec;

    *scene = (struct scene){
        .fx = fx,
        .client = client_new("client", "address"),
        .dir = fixture_inode(fx, 1),
        .file = fixture_inode(fx, 2),
        .xattrs = dict_new(),
        .stat = { .mode = S_IFREG | 0644,
                  .mtime.sec = now_s - idle_s,
                  .ctime.sec = now_s - idle_s,
                  .atime.sec = now_s + until_s },
        .now_s = now_s,
    };
    fx->answer = answer;
    fx->arg = scene;
    check_equal(dict_set_str(scene->xattrs, WORM_START_XATTR, "1"), 0);
    check_equal(dict_set_str(scene->xattrs, xattr, value), 0);
}

static void scene_end(const struct scene *scene)
{
    dict_unref(scene->xattrs);
    inode_unref(scene->dir);
    inode_unref(scene->file);
    client_unref(scene->client);
    fixture_free(scene->fx);
}

/* The client's clock is skew_s ahead of the brick's. */
static int attempt(const struct scene *scene, int skew_s, enum fop op, const void *args)
{
    struct call call = { .client = scene->client,
                         .pid = scene->pid,
                         .ctime_sec = (uint64_t)(scene->now_s + skew_s) };
    union fop_reply out;

    memset(&out, 0, sizeof(out));
    const int ret = fop_call(scene->fx->top, &call, op, args, &out);
    fop_reply_fini(op, &out);
    return ret;
}

static int change(const struct scene *scene, int skew_s)
{
    return attempt(scene, skew_s, FOP_TRUNCATE, &(struct truncate_args){ .inode = scene->file });
}

static int removal(const struct scene *scene, int skew_s)
{
    return attempt(scene, skew_s, FOP_UNLINK,
                   &(struct unlink_args){ .parent = scene->dir, .name = "f" });
}

static int date_set(const struct scene *scene, int until_s)
{
    const struct setattr_args in = { .inode = scene->file,
                                     .stat.atime.sec = scene->now_s + until_s,
                                     .valid = VALID_ATIME };

    return attempt(scene, 0, FOP_SETATTR, &in);
}

static void an_idle_file_follows_its_own_terms_by_the_requests_clock(void)
{
    struct scene scene;

    scene_begin(&scene, WORM_TERMS_XATTR, "0/10/1000", 1000, 0);
    check_equal(change(&scene, 0), 0);
    check_equal(change(&scene, 1), -EROFS);
    check_equal(removal(&scene, 9), -EROFS);
    check_equal(removal(&scene, 10), 0);
    check_equal(change(&scene, 10), -EROFS);
    check_equal(fixture_count(scene.fx, FOP_SETXATTR), 0);
    check_equal(fixture_reconfigure(scene.fx,
                                    (const char *[]){ "worm-file-level", "on",
                                                      "worm-files-deletable", "off", NULL }),
                0);
    check_equal(removal(&scene, 10), -EROFS);
    scene_end(&scene);
}

static void an_mtime_that_a_program_sets_does_not_move_the_commit(void)
{
    struct scene scene;

    scene_begin(&scene, WORM_TERMS_XATTR, "0/10/1000", 0, 0);
    const struct setattr_args in = { .inode = scene.file,
                                     .stat.mtime.sec = 1,
                                     .valid = VALID_MTIME };
    check_equal(attempt(&scene, 0, FOP_SETATTR, &in), 0);
    check_equal(fixture_count(scene.fx, FOP_SETXATTR), 1);
    scene.stat.mtime.sec += 100000;
    check_equal(change(&scene, 0), -EROFS);
    scene_end(&scene);
}

static void only_relax_mode_shortens(void)
{
    struct scene scene;

    scene_begin(&scene, WORM_STATE_XATTR, "3/1000/4", 10, 1000);
    check_equal(date_set(&scene, 5), 0);
    check_equal(date_set(&scene, -11), -EROFS);
    check_equal(dict_set_str(scene.xattrs, WORM_STATE_XATTR, "11/1000/4"), 0);
    check_equal(date_set(&scene, 999), -EROFS);
    check_equal(date_set(&scene, 1001), 0);
    scene_end(&scene);
}

static void no_wrong_clock_pid_or_damage_releases_a_file(void)
{
    struct scene scene;

    scene_begin(&scene, WORM_STATE_XATTR, "damaged", 0, 1000);
    check_equal(removal(&scene, 2000), -EROFS);
    scene.pid = PID_SELF_HEAL;
    snprintf(scene.client->kind, sizeof(scene.client->kind), "glustershd");
    check_equal(removal(&scene, 0), -EROFS);
    scene.client->trusted = true;
    check_equal(removal(&scene, 0), 0);
    scene.pid = PID_NO_ROOT_SQUASH;
    snprintf(scene.client->kind, sizeof(scene.client->kind), "fuse");
    check_equal(removal(&scene, 0), -EROFS);
    check_equal(fixture_reconfigure(scene.fx, (const char *[]){ "worm", "on", NULL }), 0);
    check_equal(removal(&scene, 0), -EROFS);
    scene_end(&scene);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(an_idle_file_follows_its_own_terms_by_the_requests_clock, PLAIN_ONLY),
    FIBER_CASE(an_mtime_that_a_program_sets_does_not_move_the_commit, PLAIN_ONLY),
    FIBER_CASE(only_relax_mode_shortens, PLAIN_ONLY),
    FIBER_CASE(no_wrong_clock_pid_or_damage_releases_a_file, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
