/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/xlator.h"

#include "graph/fop_call.h"

/* --- where an operation enters ---------------------------------------------------------------- */
static void (*own_fn(const struct xlator_type *type, enum fop op))(void)
{
    const char *fops = (const char *)&type->fops;
    void (*fn)(void);

    __builtin_memcpy(&fn, fops + fop_info[op].vtable_offset, sizeof(fn));
    if (!fn && type->any)
        fn = fop_any_thunk[op];
    return fn;
}

void xlator_resolve(struct xlator *xl)
{
    bool is_skipped = xl->type->passes_through && xl->type->passes_through(xl);

    for (enum fop op = 0; op < FOP_COUNT; op++) {
        void (*fn)(void) = is_skipped ? NULL : own_fn(xl->type, op);
        if (fn)
            xl->target[op] = (struct fop_target){ .xl = xl, .fn = fn };
        else if (xl->child_count)
            xl->target[op] = first_child(xl)->target[op];
        else
            xl->target[op] = (struct fop_target){ .xl = xl, .fn = fop_unsupported[op] };
    }
}

bool xlator_type_is_complete(const struct xlator_type *type)
{
    for (enum fop op = 0; op < FOP_COUNT; op++)
        if (!own_fn(type, op))
            return false;
    return type->event != NULL;
}

/* --- connections ------------------------------------------------------------------------------ */
static struct xlator *link_owner(struct xlator *xl)
{
    while (!xl->type->link && xl->child_count == 1)
        xl = first_child(xl);
    return xl->type->link ? xl : NULL;
}

struct xlator_link xlator_link(struct xlator *xl)
{
    struct xlator *owner = link_owner(xl);

    if (!owner)
        return (struct xlator_link){ .connection = 1, .is_mortar = true, .is_local = true };
    return owner->type->link(owner);
}

bool xlator_refuses(struct xlator *xl, struct fd *fd)
{
    struct xlator *owner = link_owner(xl);

    return owner && owner->type->refuses && owner->type->refuses(owner, fd);
}

void xlator_renew(struct xlator *xl, struct fd *fd)
{
    struct xlator *owner = link_owner(xl);

    if (owner && owner->type->renew)
        owner->type->renew(owner, fd);
}

bool xlator_push_ticket(struct xlator *xl, gfid_t *ret_ticket)
{
    struct xlator *owner = link_owner(xl);

    return owner && owner->type->push_ticket && owner->type->push_ticket(owner, ret_ticket);
}

void xlator_push(struct xlator *xl, struct push *push, unsigned first, unsigned count)
{
    struct xlator *owner = link_owner(xl);

    owner->type->push(owner, push, first, count);
}

uint32_t xlator_connection(struct xlator *xl)
{
    const struct xlator *owner = link_owner(xl);

    return owner ? owner->type->connection(owner) : 1;
}

void xlator_disconnect(struct xlator *xl, uint32_t connection)
{
    struct xlator *owner = link_owner(xl);

    if (owner)
        owner->type->disconnect(owner, connection);
}

/* --- events ----------------------------------------------------------------------------------- */
static void event_enter(struct xlator *xl, struct xlator *child, enum xlator_event event,
                        void *data)
{
    if (xl->type->event)
        xl->type->event(xl, child, event, data);
    else
        xlator_notify(xl, event, data);
}

void xlator_notify(struct xlator *xl, enum xlator_event event, void *data)
{
    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN)
        xl->told = event;
    for (uint32_t i = 0; i < xl->parent_count; i++)
        if (!xl->is_apart || xl->parents[i]->is_apart)
            event_enter(xl->parents[i], xl, event, data);
    if (xl->graph && xl == xl->graph->top && xl->graph->on_event)
        xl->graph->on_event(xl->graph, event, data);
}

void xlator_catch_up(struct xlator *xl, struct xlator *child)
{
    int told;

    do {
        told = child->told;
        if (told)
            event_enter(xl, child, (enum xlator_event)told, NULL);
    } while (told != child->told); /* it changed while we spoke */
}

void xlator_client_gone(struct xlator *xl, struct client *client)
{
    if (xl->type->client_gone)
        xl->type->client_gone(xl, client);
    for (uint32_t i = 0; i < xl->child_count; i++)
        xlator_client_gone(xl->children[i], client);
}

void xlator_client_disconnected(struct xlator *xl, struct client *client)
{
    if (xl->type->client_disconnected)
        xl->type->client_disconnected(xl, client);
    for (uint32_t i = 0; i < xl->child_count; i++)
        xlator_client_disconnected(xl->children[i], client);
}

void xlator_client_silent(struct xlator *xl, struct client *client)
{
    if (xl->type->client_silent)
        xl->type->client_silent(xl, client);
    for (uint32_t i = 0; i < xl->child_count; i++)
        xlator_client_silent(xl->children[i], client);
}

void xlator_client_back(struct xlator *xl, struct client *client)
{
    if (xl->type->client_back)
        xl->type->client_back(xl, client);
    for (uint32_t i = 0; i < xl->child_count; i++)
        xlator_client_back(xl->children[i], client);
}

void xlator_client_reclaimed(struct xlator *xl, struct client *client)
{
    if (xl->type->client_reclaimed)
        xl->type->client_reclaimed(xl, client);
    for (uint32_t i = 0; i < xl->child_count; i++)
        xlator_client_reclaimed(xl->children[i], client);
}
