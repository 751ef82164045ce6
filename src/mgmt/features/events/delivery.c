/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/delivery.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "core/pidfd.h"
#include "core/process.h"
#include "mgmt/glusterd.h"
#include "rpc/json_fields.h"

#define SECRET_PREFIX "whsec_"
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

enum {
    KEY_BYTES = 24,
    KEY_CHARACTERS = KEY_BYTES / 3 * 4,
    SIGNATURE_SIZE = 45,
    CANCEL_POLL_MS = 100,
};

/* --- URLs and secrets ------------------------------------------------------------------------- */

/* Sets *ret_host to the part between the scheme or login and the path, and returns its length. */
static size_t host_find(const char *url, const char **ret_host)
{
    const char *start = strstr(url, "://") + strlen("://"), *end = start + strcspn(start, "/?#");
    const char *login_end = memrchr(start, '@', (size_t)(end - start));

    *ret_host = login_end ? login_end + 1 : start;
    return (size_t)(end - *ret_host);
}

/* A login with a slash in its password would otherwise pass for a host and be shown in events. */
static bool has_valid_port(const char *host, size_t bytes)
{
    const char *colon = memrchr(host, ':', bytes);
    char *end;

    if (!colon || host[bytes - 1] == ']')
        return true;
    const unsigned long port = strtoul(colon + 1, &end, 10);
    return end == host + bytes && port > 0 && port <= UINT16_MAX;
}

bool delivery_url_is_valid(const char *url)
{
    const char *host;

    if (strncmp(url, "http://", strlen("http://")) != 0 &&
        strncmp(url, "https://", strlen("https://")) != 0)
        return false;
    for (const char *at = url; *at; at++)
        if (*at <= ' ' || *at > '~')
            return false;
    const size_t bytes = host_find(url, &host);
    return strlen(url) <= DELIVERY_URL_BYTES_MAX && bytes > 0 && *host != ':' &&
           has_valid_port(host, bytes);
}

json_t *delivery_url_host(const char *url)
{
    const char *host;
    const size_t bytes = host_find(url, &host);

    return json_stringn(host, bytes);
}

bool delivery_token_is_valid(const char *token)
{
    for (const char *at = token; *at; at++)
        if (*at <= ' ' || *at > '~' || *at == '"' || *at == '\\')
            return false;
    return *token && strlen(token) <= DELIVERY_TOKEN_BYTES_MAX;
}

bool delivery_secret_is_valid(const char *secret)
{
    return strlen(secret) == DELIVERY_SECRET_SIZE - 1 &&
           strncmp(secret, SECRET_PREFIX, strlen(SECRET_PREFIX)) == 0 &&
           strspn(secret + strlen(SECRET_PREFIX), BASE64) == KEY_CHARACTERS;
}

void delivery_secret_make(char secret[DELIVERY_SECRET_SIZE])
{
    uint8_t key[KEY_BYTES];

    env_random(key, sizeof(key));
    EVP_EncodeBlock((uint8_t *)stpcpy(secret, SECRET_PREFIX), key, sizeof(key));
}

/* --- the request ------------------------------------------------------------------------------ */

static int signature_make(const char *secret, const char *content, char signature[SIGNATURE_SIZE])
{
    uint8_t key[KEY_BYTES], digest[EVP_MAX_MD_SIZE];
    unsigned bytes;

    assert(delivery_secret_is_valid(secret));
    EVP_DecodeBlock(key, (const uint8_t *)secret + strlen(SECRET_PREFIX), KEY_CHARACTERS);
    if (!HMAC(EVP_sha256(), key, sizeof(key), (const uint8_t *)content, strlen(content), digest,
              &bytes))
        return -ENOMEM;
    EVP_EncodeBlock((uint8_t *)signature, digest, (int)bytes);
    return 0;
}

/* One line of a configuration file for curl. */
static void setting_print(FILE *out, const char *name, const char *value)
{
    fprintf(out, "%s = \"", name);
    for (; *value; value++) {
        if (*value == '"' || *value == '\\' || *value == '\n')
            fputc('\\', out);
        fputc(*value == '\n' ? 'n' : *value, out);
    }
    fputs("\"\n", out);
}

struct request {
    const struct paths *paths;
    const struct receiver *receiver;
    const json_t *event;
    char *path; /* of curl's configuration: other users could read a URL on its command line */
    int ret;
};

static int request_print(const struct request *request, FILE *out)
{
    AUTO_FREE char *body = json_dumps(request->event, JSON_COMPACT);
    const long long now = env_wallclock().tv_sec;
    char signature[SIGNATURE_SIZE];
    json_auto_t *id = json_sprintf("%s_%lld_%.19s", request->paths->node,
                                   field_number(request->event, "id"),
                                   field_text(request->event, "time"));
    json_auto_t *content = id && body ? json_sprintf("%s.%lld.%s", json_string_value(id), now, body)
                                      : NULL;

    if (!content ||
        signature_make(request->receiver->secret, json_string_value(content), signature) < 0)
        return -ENOMEM;
    setting_print(out, "url", request->receiver->url);
    setting_print(out, "data-raw", body);
    if (request->receiver->token)
        fprintf(out, "header = \"Authorization: Bearer %s\"\n", request->receiver->token);
    if (request->receiver->ca_file)
        setting_print(out, "cacert", request->receiver->ca_file);
    fprintf(out,
            "header = \"webhook-id: %s\"\nheader = \"webhook-timestamp: %lld\"\n"
            "header = \"webhook-signature: v1,%s\"\n"
            "header = \"Content-Type: application/json\"\nheader = \"Expect:\"\n"
            "user-agent = Mortar\nproto = \"=http,https\"\ngloboff\nmax-time = %d\n"
            "silent\nshow-error\noutput = /dev/null\nwrite-out = \"%%{http_code}\"\n",
            json_string_value(id), now, signature, DELIVERY_LIMIT_S);
    return 0;
}

static void request_write_job(void *arg)
{
    struct request *request = arg;
    AUTO_FREE char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);

    request->ret = out ? request_print(request, out) : -ENOMEM;
    if (out && fclose(out) != 0)
        request->ret = -ENOMEM;
    if (request->ret == 0)
        request->ret = process_text_write(request->path, text, bytes);
}

/* --- curl ------------------------------------------------------------------------------------- */

/* Returns the status of waitpid(2). */
static int child_wait(pid_t pid, const _Atomic bool *is_cancelled)
{
    const uint64_t until_ns = env_now_ns() + 2 * DELIVERY_LIMIT_S * NS_PER_S;
    int status = 0;
    AUTO_FD watch = pidfd_open(pid, 0);

    while (waitpid(pid, &status, WNOHANG) == 0) {
        if (*is_cancelled || env_now_ns() > until_ns)
            kill(pid, SIGKILL);
        if (watch < 0)
            env_sleep(CANCEL_POLL_MS * NS_PER_MS);
        else
            (void)env_poll(watch, POLLIN, env_now_ns() + CANCEL_POLL_MS * NS_PER_MS);
    }
    return status;
}

/* curl prints the HTTP status, after its own error message if there is one. */
static int outcome_read(int output, int status, char error[DELIVERY_ERROR_SIZE])
{
    char text[DELIVERY_ERROR_SIZE] = "";
    size_t bytes = 0;

    (void)env_preadv(output, &(struct iovec){ text, sizeof(text) - 1 }, 1, 0);
    while (text[bytes] >= ' ' && text[bytes] <= '~')
        bytes++;
    text[bytes] = '\0';
    if (status == 0 && bytes == 3 && text[0] == '2')
        return 0;
    if (status == 0)
        snprintf(error, DELIVERY_ERROR_SIZE, "the receiver replied with HTTP status %.3s", text);
    else
        snprintf(error, DELIVERY_ERROR_SIZE, "%s", bytes ? text : "curl was interrupted");
    return -EIO;
}

static int curl_run(const struct request *request, const _Atomic bool *is_cancelled,
                    char error[DELIVERY_ERROR_SIZE])
{
    char *words[] = { "/usr/bin/env", "curl", "--disable", "--config", request->path, NULL };
    AUTO_FD output = memfd_create("curl", MFD_CLOEXEC);
    pid_t pid;

    if (output < 0)
        return -errno;
    int ret = process_spawn(&(struct process_program){ .words = words, .output = output }, &pid);
    return ret < 0 ? ret : outcome_read(output, child_wait(pid, is_cancelled), error);
}

int delivery_post(const struct paths *paths, const struct receiver *receiver, const json_t *event,
                  const _Atomic bool *is_cancelled, char error[DELIVERY_ERROR_SIZE])
{
    struct request request = { .paths = paths, .receiver = receiver, .event = event };
    uint64_t name;

    error[0] = '\0';
    env_random(&name, sizeof(name));
    if (asprintf(&request.path, "%s/webhook-%llx", paths->run_dir, (unsigned long long)name) < 0)
        return -ENOMEM;
    hop(pool_default(), request_write_job, &request);
    int ret = request.ret < 0 ? request.ret : curl_run(&request, is_cancelled, error);
    (void)env_unlinkat(AT_FDCWD, request.path, 0); /* the run directory is emptied at boot */
    free(request.path);
    if (ret < 0 && !error[0])
        snprintf(error, DELIVERY_ERROR_SIZE, "cannot run curl: %s", strerror(-ret));
    return ret;
}
