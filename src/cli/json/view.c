/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/json/view.h"

#include <time.h>

#include "cli/xml.h"
#include "rpc/command.h"

static json_t *time_of(time_t seconds)
{
    char text[sizeof("2000-01-01T00:00:00Z")];
    struct tm utc;

    if (seconds <= 0 || !gmtime_r(&seconds, &utc) ||
        !strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &utc))
        return json_null();
    return json_string(text);
}

static json_t *texts_of(const json_t *items)
{
    json_auto_t *list = json_array();

    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        if (json_is_string(item) && json_array_append(list, item) < 0)
            return NULL;
    }
    return TAKE(list);
}

json_t *view_list(const struct view_field *fields, const json_t *items)
{
    json_auto_t *list = json_array();

    for (size_t i = 0; i < json_array_size(items); i++)
        if (json_array_append_new(list, view_apply(fields, json_array_get(items, i))) < 0)
            return NULL;
    return TAKE(list);
}

static json_t *value_if(bool is_known, json_t *value)
{
    return is_known ? json_incref(value) : json_null();
}

static json_t *field_of(const struct view_field *field, const json_t *object)
{
    if (field->type == VIEW_COMPUTED)
        return field->compute(object);
    json_t *value = json_is_array(object) ? json_array_get(object, (size_t)(*field->source - '0'))
                                          : json_object_get(object, field->source);
    json_int_t number = json_is_integer(value) ? json_integer_value(value) : -1;

    switch (field->type) {
    case VIEW_TEXT:
        return value_if(json_string_length(value) > 0, value);
    case VIEW_STRING:
        return value_if(json_is_string(value), value);
    case VIEW_INTEGER:
        return value_if(json_is_integer(value), value);
    case VIEW_COUNT:
        return value_if(number >= 0, value);
    case VIEW_TALLY:
        return command_number(object, "error", 0) ? json_null() : json_integer(MAX(number, 0));
    case VIEW_POSITIVE:
        return value_if(number > 0, value);
    case VIEW_REAL:
        return value_if(json_is_number(value), value);
    case VIEW_BOOL:
        return json_boolean(json_is_true(value));
    case VIEW_TIME:
        return time_of(number);
    case VIEW_TEXTS:
        return texts_of(value);
    case VIEW_OBJECT:
        return json_is_object(value) ? view_apply(field->fields, value) : json_null();
    case VIEW_LIST_OR_NULL:
        return json_is_array(value) ? view_list(field->fields, value) : json_null();
    default:
        assert(field->type == VIEW_LIST);
        return view_list(field->fields, value);
    }
}

json_t *view_apply(const struct view_field *fields, const json_t *object)
{
    json_auto_t *view = json_object();

    for (const struct view_field *field = fields; field->name; field++)
        if (json_object_set_new(view, field->name, field_of(field, object)) < 0)
            return NULL;
    return TAKE(view);
}

static void value_xml(struct xml *xml, const struct view_field *field, const json_t *value)
{
    const char *name = field->item ?: field->name;

    if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++)
            value_xml(xml, field, json_array_get(value, i));
    } else if (field->fields) {
        xml_open(xml, name);
        view_xml(xml, field->fields, value);
        xml_close(xml);
    } else if (json_is_real(value)) {
        xml_text(xml, name, "%.15g", json_real_value(value));
    } else if (json_is_integer(value) || json_is_boolean(value)) {
        xml_number(xml, name, json_is_true(value) ? 1 : json_integer_value(value));
    } else {
        xml_text(xml, name, "%s", json_string_value(value) ?: "");
    }
}

void view_xml(struct xml *xml, const struct view_field *fields, const json_t *object)
{
    for (const struct view_field *field = fields; field->name; field++) {
        json_auto_t *value = field->fields || field->type == VIEW_TIME
                                 ? json_incref(json_object_get(object, field->source))
                                 : field_of(field, object);
        if (!field->fields || json_is_array(value) || json_is_object(value))
            value_xml(xml, field, value);
    }
}
