/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs each script on the running kernel and on the model, and compares the records. Kernels differ
 * in drops_refilled, so the model must match for all scripts with one value of it. Needs root. */
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance.h"
#include "core/env.h"

enum {
    RECORD_BYTES = 16 * 1024,
    SCRIPTS_MAX = 64,
};

struct outcome { /* shared with the process that runs the script */
    char text[RECORD_BYTES];
    bool is_complete;
    const struct script *script;
    const struct system *system;
};

static void script_run(void *arg)
{
    struct outcome *outcome = arg;
    FILE *record = fmemopen(outcome->text, RECORD_BYTES - 1, "w");

    setvbuf(record, NULL, _IONBF, 0);
    server_begin(outcome->system, record);
    outcome->script->run();
    outcome->is_complete = true;
    outcome->system->end(0);
}

static const struct outcome *outcome_of(const struct script *script, const struct system *system)
{
    struct outcome *outcome = mmap(NULL, sizeof(*outcome), PROT_READ | PROT_WRITE,
                                   MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    assert(outcome != MAP_FAILED);
    outcome->script = script;
    outcome->system = system;
    fflush(stdout);
    const pid_t pid = fork();
    if (pid == 0 && system == &real_system)
        script_run(outcome);
    else if (pid == 0 && env_init("sim", 1) == 0)
        (void)lanes_run(script_run, outcome);
    if (pid == 0)
        _exit(0);
    waitpid(pid, NULL, 0);
    return outcome;
}

/* real has an entry for each script. Returns how many differ. */
static unsigned compare(const struct outcome *const *real, bool is_loud)
{
    unsigned differences = 0;

    for (; *real; real++) {
        const struct outcome *model = outcome_of((*real)->script, &modelled_system);
        const bool is_same = (*real)->is_complete && model->is_complete &&
                             strcmp((*real)->text, model->text) == 0;
        differences += !is_same;
        if (is_loud && !is_same)
            printf("FAIL %s\n--- Linux\n%s--- the model\n%s", model->script->name, (*real)->text,
                   model->text);
    }
    return differences;
}

/* Older kernels are known to differ, 6.12 in 3 scripts and 6.1 in 20, but never by older data. */
static bool is_modelled_kernel(void)
{
    unsigned major = 0, minor = 0;
    struct utsname name;

    if (uname(&name) < 0 || sscanf(name.release, "%u.%u", &major, &minor) != 2)
        return true;
    return major > 7 || (major == 7 && minor >= 3);
}

int main(void)
{
    const struct outcome *real[SCRIPTS_MAX + 1] = { 0 };
    unsigned count = 0;

    if (getpagesize() != LINUX_PAGE) {
        printf("0 passed, 0 failed, 1 skipped: the model has pages of %d bytes\n", LINUX_PAGE);
        return 0;
    }
    if (!is_modelled_kernel()) {
        printf("0 passed, 0 failed, 1 skipped: the model describes Linux 7.3 and later\n");
        return 0;
    }
    for (; scripts[count].name; count++) {
        assert(count < SCRIPTS_MAX);
        real[count] = outcome_of(&scripts[count], &real_system);
    }
    model_config = (struct linux_config){ .request_pages = LINUX_FILE_PAGES,
                                          .has_passthrough = true };
    model_config.drops_refilled = compare(real, false) > 0;
    const unsigned failed = compare(real, true);
    printf("drops_refilled=%d\n%u passed, %u failed\n", model_config.drops_refilled, count - failed,
           failed);
    return failed > 0;
}
