#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What gluster prints is what scripts know, byte for byte.

samples/NAME.json has a command line, the answer of glusterd, and what must be in the request;
NAME.txt or NAME.xml is what 10.3's gluster printed for that state. Of help, only the patterns count."""
import glob
import json
import os
import re
import sys
import xml.parsers.expat

import program

FOLDER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "samples")


def patterns(text):
    """Without descriptions, which are everybody's own, and the commands that 10.3 lacks."""
    text = re.sub(r"(?m)^(peer accept|volume (allow|close|disallow)) .*\n", "", text)
    return re.sub(r"( -|- )(?!Geo).*", lambda found: found.group(1).rstrip(), text)


def spoilt(value):
    """The same answer from somebody who means harm: every text has what XML cannot hold."""
    if isinstance(value, dict):
        return {key: spoilt(one) for key, one in value.items()}
    if isinstance(value, list):
        return [spoilt(one) for one in value]
    return value + "\x01<&>\"\ufffe\U0001f600" if isinstance(value, str) else value


ODD = [{"ret": 0}, {"ret": "x", "volumes": {"a": 1}}, {"ret": 0, "volumes": [1, None, {}],
       "bricks": [[], {"intervals": [{}], "files": [3]}], "peers": [7], "options": [{}]}]


def well_formed(test, case, name, replies):
    """Whatever glusterd says."""
    for reply in replies:
        test.glusterd.reply = reply
        stdout, _, status = test.run(case["args"])
        try:
            if stdout:
                xml.parsers.expat.ParserCreate().Parse(stdout, True)
            why = None
        except xml.parsers.expat.ExpatError as error:
            why = "%s in %s" % (error, stdout)
        test.equal((status >= 0, why), (True, None), "%s, well-formed with %s" % (name, reply))


def json_too(test, case, name, replies):
    """A command that has XML has JSON, with the exit status of its text, whatever glusterd says."""
    args = [word for word in case["args"] if word != "--xml"]
    for reply in replies:
        test.glusterd.reply = reply
        stdout, _, status = test.run(["--json"] + args)
        test.equal((status, json.loads(stdout)["success"]), (test.run(args)[2], status == 0),
                   "%s, as JSON with %s" % (name, reply))


def sample(test, path, seen):
    name = os.path.basename(path)[:-len(".json")]
    with open(path, encoding="utf-8") as file:
        case = json.load(file)
    is_xml = "--xml" in case["args"]
    with open(path[:-len("json")] + ("xml" if is_xml else "txt"), encoding="utf-8") as file:
        wanted = file.read()
    test.glusterd.reply = case["reply"]
    test.glusterd.requests.clear()
    stdout, stderr, status = test.run(case["args"])
    if case["reply"] is None:
        stdout = patterns(stdout)
    if case.get("is_cut"):
        stdout = stdout[:len(wanted)]
    test.equal(stdout, wanted, name)
    stderr = re.sub(r"Note: bs is .*\n", "", stderr)    # GlusterFS repeats no value
    test.equal(stderr, case.get("stderr", ""), name + ", stderr")
    test.equal(status, case["status"], name + ", status")
    for key, value in case.get("request", {}).items():
        test.equal(test.glusterd.requests[0].get(key), value, "%s, request: %s" % (name, key))
    if is_xml and wanted:
        test.valid(stdout, name)
        command = " ".join(word for word in case["args"] if word[0] != "-").split()[:2]
        well_formed(test, case, name, [spoilt(case["reply"])] + (ODD if command not in seen else []))
        json_too(test, case, name, [case["reply"]] + (ODD if command not in seen else []))
        seen.append(command)


def story(test):
    wanted = sys.argv[1] if len(sys.argv) > 1 else ""
    seen = []                   # commands that had the odd answers
    for path in sorted(glob.glob(FOLDER + "/*.json")):
        if wanted in path:
            sample(test, path, seen)


program.main(story)
