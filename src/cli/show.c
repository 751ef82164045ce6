/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/show.h"

#include <stdio.h>
#include <string.h>

#include "rpc/command.h"

const char *size_text(int64_t bytes, char text[SIZE_TEXT_BYTES])
{
    static const char *const units[] = { "KB", "MB", "GB", "TB", "PB" };
    double size = (double)bytes / 1024;
    unsigned unit = 0;

    if (bytes < 1024) {
        snprintf(text, SIZE_TEXT_BYTES, "%lldBytes", (long long)bytes);
        return text;
    }
    for (; size >= 1024 && unit + 1 < ARRAY_SIZE(units); unit++)
        size /= 1024;
    snprintf(text, SIZE_TEXT_BYTES, "%.1f%s", size, units[unit]);
    return text;
}

long long number_of(const json_t *object, const char *key)
{
    return command_number(object, key, 0);
}

void ruler_print(unsigned dashes)
{
    while (dashes--)
        putchar('-');
    putchar('\n');
}

bool has_failed(const struct order *order)
{
    return command_number(order->reply, "ret", -1) < 0;
}

int envelope_xml(const struct order *order)
{
    return xml_print(xml_new(order->reply, has_failed(order) ? NULL : order->kind->xml_done));
}

int generic_xml(const struct order *order)
{
    const struct order_kind *kind = order->kind;
    AUTO_FREE char *output = has_failed(order)
                                 ? order_line(order, kind->xml_failed ? kind->xml_failed : "$m")
                                 : order_line(order, kind->xml_done ? kind->xml_done : "");
    /* An extra line for people is no error. */
    struct xml *xml = xml_new(order->reply, has_failed(order) ? NULL : "");

    xml_text(xml, "cliOp", "%s", kind->element);
    const char *notes = command_text(order->reply, "notes", "");
    xml_text(xml, "output", "%s%s%s", output ? output : "", *notes ? "\n" : "", notes);
    return xml_print(xml);
}

int changed_xml(const struct order *order)
{
    struct xml *xml = xml_new(order->reply, NULL);

    if (!has_failed(order)) {
        xml_open(xml, order->kind->element);
        xml_open(xml, "volume");
        xml_text(xml, "name", "%s", order_volume(order));
        xml_text(xml, "id", "%s", command_text(order->reply, "id", ""));
    }
    return xml_print(xml);
}

int derived_xml(const struct order *order)
{
    struct xml *xml = xml_new(order->reply, NULL);

    xml_open(xml, order->kind->element);
    view_xml(xml, order->kind->json, order->reply);
    return xml_print(xml);
}
