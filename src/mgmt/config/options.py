#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Makes the table of volume options from options.def, which explains its rows.
usage: options.py options.def OUTPUT.h"""
import sys

TYPES = {
    "bool": "OPT_BOOL", "int": "OPT_INT", "size": "OPT_SIZE", "percent": "OPT_PERCENT",
    "percent-or-size": "OPT_PERCENT_OR_SIZE", "time": "OPT_TIME", "str": "OPT_STR",
    "path": "OPT_PATH", "xlator": "OPT_XLATOR", "any": "OPT_ANY",
    "internet-address-list": "OPT_ADDRESS_LIST", "client-auth-addr": "OPT_CLIENT_AUTH",
    "priority-list": "OPT_PRIORITY_LIST",
}
UNITS_NS = {"s": 10**9, "ms": 10**6, "us": 10**3}
FLAGS = {
    "shown": "is_documented", "listed": "is_listed", "written": "is_written",
    "clients": "is_of_clients", "pool": "is_of_pool", "everywhere": "is_everywhere",
    "kept": "is_kept", "acts": "acts", "testable": "is_testable",
}


class Option:
    def __init__(self, key, xlator, option):
        self.key, self.xlator, self.option = key, xlator, option
        self.since, self.flags, self.type, self.words = "0", [], None, []
        self.fallback = self.refused = self.ignored = None
        self.help, self.unit_ns = [], 0


def parse(path):
    options, reasons = [], {}
    with open(path, encoding="utf-8") as lines:
        for number, line in enumerate(lines, 1):
            word, _, rest = line.strip().partition(" ")
            if not word or word.startswith("#"):
                continue
            try:
                read(word, rest, options, reasons)
            except (KeyError, IndexError, TypeError, ValueError) as error:
                sys.exit("%s:%d: cannot read: %s (%r)" % (path, number, line.strip(), error))
    return options


def read(word, rest, options, reasons):
    if word == "reason":
        name, _, reasons[name] = rest.partition(" ")
    elif word == "option":
        options.append(Option(*rest.split()))
    elif word == "since":
        options[-1].since, *flags = rest.split()
        options[-1].flags = [FLAGS[flag] for flag in flags]
    elif word == "is":
        name, *options[-1].words = rest.split()
        options[-1].type = TYPES[name]
    elif word == "or":
        options[-1].words += rest.split()
    elif word == "unit":
        options[-1].unit_ns = UNITS_NS[rest]
    elif word == "default":
        options[-1].fallback = rest
    elif word == "refused":
        options[-1].refused = reasons[rest]
    elif word == "ignored":
        options[-1].ignored = reasons[rest]
    elif word == "|":
        options[-1].help.append(rest)
    else:
        raise ValueError(word)


def quoted(text):
    return "NULL" if text is None else '"%s"' % text.replace("\\", "\\\\").replace('"', '\\"')


def limits(option):
    """MIN..MAX or MIN.. of a number, in the unit of struct option; the words of a text."""
    if not option.words:
        return ""
    if option.type == "OPT_STR":
        return ", .values = (const char *const[]){ %s, NULL }" % ", ".join(map(quoted, option.words))
    low, high = option.words[0].split("..")
    unit = " * 1e9" if option.type == "OPT_TIME" else ".0"
    if not high:
        return ", .flags = OPTION_MIN_ONLY, .min = %d%s" % (int(low), unit)
    return ", .min = %d%s, .max = %d%s" % (int(low), unit, int(high), unit)


def row(option):
    return """    {
        .key = %s, .xlator = %s, .option = %s, .fallback = %s, .op_version = %d,
        %s.refused_because = %s, .ignored_because = %s,
        .help = %s, .unit_ns = %d,
        .type = &(const struct option){ .name = %s, .type = %s%s },
    },
""" % (quoted(option.key), quoted(option.xlator), quoted(option.option), quoted(option.fallback),
       int(option.since), "".join(".%s = true, " % flag for flag in option.flags),
       quoted(option.refused), quoted(option.ignored), quoted(" ".join(option.help)), option.unit_ns,
       quoted(option.option.lstrip("!")), option.type, limits(option))


def main():
    options = parse(sys.argv[1])
    with open(sys.argv[2], "w", encoding="utf-8") as out:
        out.write("/* Rows of struct volume_option: made by options.py from options.def. */\n")
        out.writelines(row(option) for option in options)


if __name__ == "__main__":
    main()
