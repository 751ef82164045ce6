#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""apt accepts the repository of `make repo`, and notices a change to it. Packages need no test."""
import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

MAKE = pathlib.Path(__file__).resolve().parents[2] / "packaging/debian/make-repository"


def build_package(test, version):
    """Returns a directory with one package."""
    tree, packages = test.fresh_dir("tree"), test.fresh_dir("packages")
    os.mkdir(tree + "/DEBIAN")
    harness.write_text(tree + "/DEBIAN/control", f"Package: sample\nVersion: {version}\n"
                       "Architecture: all\nMaintainer: none\nDescription: sample\n")
    test.run(["dpkg-deb", "--build", tree, packages])
    return packages


def apt(test, repository, key, *words):
    """Updates and runs apt-get on a new machine that has only this repository."""
    root = test.fresh_dir("machine")
    for path in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial",
                 "var/cache/apt/archives"):
        os.makedirs(f"{root}/{path}")
    harness.write_text(root + "/etc/apt/sources.list",
                       f"deb [signed-by={key}] copy:{repository} ./\n")
    harness.write_text(root + "/config", f'Dir "{root}"; APT::Sandbox::User "root";\n')
    result = test.run(["sh", "-ec", 'apt-get update; apt-get "$@"', "sh", *words], cwd=root,
                      env={"APT_CONFIG": root + "/config", "LC_ALL": "C"}, ok=None)
    return result.text, sorted(path.name for path in pathlib.Path(root).glob("*.deb"))


def packages_need_no_test(test):
    """`make install` and `make deb` both build with this script."""
    script = os.path.join(os.path.dirname(__file__), "..", "..", "packaging", "build-installed")
    commands = test.run([script, harness.build_dir(), "-t", "commands"]).text
    test.check("src/mgmt/" in commands and " -o tests/" not in commands, "no test is compiled")


def story(test):
    os.environ["GNUPGHOME"] = "/run/gnupg-home"
    os.mkdir(os.environ["GNUPGHOME"], 0o700)
    repository, key = test.scratch + "/repo", test.scratch + "/first.gpg"
    test.run([str(MAKE), build_package(test, "1"), repository])
    os.rename(repository + "/mortar.gpg", key)
    test.run([str(MAKE), build_package(test, "2"), repository])
    text, files = apt(test, repository, key, "download", "sample")
    test.equal(files, ["sample_2_all.deb"], "the first key still finds the latest\n" + text)
    test.check("W:" not in text, "without a warning\n" + text)

    test.run([str(MAKE), build_package(test, "3"), repository, "no such key"], ok=(2,))
    test.equal(len(os.listdir(repository + "/pool")), 2, "an unknown key adds no package")
    test.equal(apt(test, repository, key, "download", "sample=1")[1], ["sample_1_all.deb"],
               "earlier versions stay")

    release = pathlib.Path(repository, "InRelease")
    release.write_text(release.read_text().replace("Label: Mortar", "Label: Other"))
    text, files = apt(test, repository, key, "download", "sample")
    test.check(not files and "is not signed" in text, "a changed index is refused\n" + text)
    packages_need_no_test(test)


if __name__ == "__main__":
    harness.main(story, __doc__)
