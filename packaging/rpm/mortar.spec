# SPDX-License-Identifier: LGPL-2.1-or-later
# For Fedora and Enterprise Linux 9 and 10. make-packages sets the version and the release.

# Mortar needs exactly libraft 0.22.1. Where the distribution lacks it, link it in from Source1.
%bcond_with bundled_raft

# This also selects the distribution's flags for that compiler.
%if 0%(gcc -dumpversion 2>/dev/null | cut -d. -f1) < 16
%global toolchain clang
%endif

# Fibers switch stacks, which is not tested with link-time optimization.
%global _lto_cflags %{nil}
# Modules that are loaded by path provide no library.
%global __provides_exclude_from ^%{_libexecdir}/|/nbdkit/
# Only gluster-bench needs Python.
%global __requires_exclude_from ^%{_libexecdir}/gluster-bench/gluster[-_]bench
%{!?_unitdir:%global _unitdir %{_prefix}/lib/systemd/system}
%global nbdkit_plugins %(pkg-config --silence-errors --variable=plugindir nbdkit || echo /missing)
%global state %{_localstatedir}/lib/glusterd
%global saved %{_localstatedir}/lib/glusterd.before-mortar

Name:           mortar
Version:        0
Release:        1%{?dist}
Summary:        Cluster file system compatible with GlusterFS
License:        LGPL-2.1-or-later
Source0:        mortar-%{version}.tar.gz
%if %{with bundled_raft}
Source1:        raft-0.22.1.tar.gz
BuildRequires:  autoconf automake libtool make
%else
BuildRequires:  pkgconfig(raft) = 0.22.1
%endif
BuildRequires:  (gcc >= 16 or clang >= 22) meson ninja-build python3 rpcgen systemd-rpm-macros
BuildRequires:  boost-devel libacl-devel rdma-core-devel
BuildRequires:  pkgconfig(jansson) pkgconfig(libedit) pkgconfig(liblz4) pkgconfig(libmicrohttpd)
BuildRequires:  pkgconfig(libmnl) pkgconfig(ncursesw)
BuildRequires:  pkgconfig(libnfs) pkgconfig(libssl) pkgconfig(libtirpc) pkgconfig(liburing) >= 2.3
BuildRequires:  pkgconfig(libuv) pkgconfig(libxml-2.0) pkgconfig(libxxhash) pkgconfig(nbdkit)
BuildRequires:  pkgconfig(zlib)

%description
Mortar makes volumes of directories on ordinary servers. It replaces GlusterFS:
the volume files, wire protocol, bricks and commands are the same.

%package client
Summary:        Cluster file system compatible with GlusterFS (mounts)
Requires:       attr procps-ng util-linux
Requires(pre):  coreutils findutils grep sed
Recommends:     logrotate
Suggests:       fuse3 python3 fio
Provides:       glusterfs-fuse = 10.3
Provides:       glusterfs-client = 10.3
Conflicts:      glusterfs glusterfs-fuse

%description client
Mounts volumes of Mortar and of GlusterFS 10. The same program serves bricks.

%package server
Summary:        Cluster file system compatible with GlusterFS (server)
Requires:       mortar-client = %{version}-%{release}
Requires(pre):  coreutils findutils grep sed
Requires(post): shadow-utils
Recommends:     curl openssh-clients xfsprogs
Provides:       glusterfs-server = 10.3
Provides:       glusterfs-cli = 10.3
Conflicts:      glusterfs-server glusterfs-cli
%if %{with bundled_raft}
License:        LGPL-2.1-or-later AND LGPL-3.0-only WITH LGPL-3.0-linking-exception
Provides:       bundled(raft) = 0.22.1
%endif

%description server
The daemon that manages the volumes of a server, and its command. It takes over
the volumes of a GlusterFS 10 that it replaces.

%package gfapi
Summary:        Cluster file system compatible with GlusterFS (library)
Conflicts:      libgfapi0 glusterfs-api

%description gfapi
The library with which QEMU, Samba and other programs reach volumes without a
mount. It replaces GlusterFS's library; programs need not be built again.

%package gfapi-devel
Summary:        Cluster file system compatible with GlusterFS (headers)
Requires:       mortar-gfapi = %{version}-%{release}
Requires:       libacl-devel
Conflicts:      libgfapi-devel glusterfs-api-devel

%description gfapi-devel
Headers for programs that reach volumes without a mount.

%prep
%setup -q
%if %{with bundled_raft}
mkdir raft
tar -C raft --strip-components=1 -xf %{SOURCE1}
%endif

%build
%{?rhel:%set_build_flags}
%if %{with bundled_raft}
(cd raft && autoreconf -i && ./configure --prefix="$PWD/installed" --libdir="$PWD/installed/lib" \
    --disable-shared --with-pic && %make_build install)
export PKG_CONFIG_PATH="$PWD/raft/installed/lib/pkgconfig"
%endif
# A newer compiler's warnings must not stop a package build.
meson setup build --prefix=%{_prefix} --libdir=%{_libdir} --libexecdir=%{_libexecdir} \
    --sbindir=%{_sbindir} -Dtests=false -Dwerror=false %{?meson_options}
ninja -C build %{?_smp_mflags}

# The check runs before any file is installed, so it becomes part of the scripts. Percent signs
# are doubled because rpm expands macros in them.
sed -e '/^#SCRIPT#/r scripts/gluster-migration-check' -e 's/"$1" = install/"$1" = 1/' \
    packaging/debian/migration-check.in | sed 's/%%/%%%%/g' >client.pre
cat client.pre - >server.pre <<'END'
# Erasing GlusterFS's package, later in this transaction, may delete the server's identity.
if [ "$1" = 1 ] && [ -d %{state} ]; then
    mkdir -p -m 700 %{saved}
    find %{state} -maxdepth 1 -type f -exec cp -p -t %{saved} {} +
fi
END

%install
DESTDIR=%{buildroot} meson install -C build --no-rebuild
install -D -m 644 packaging/rpm/mortar.xml %{buildroot}%{_prefix}/lib/firewalld/services/mortar.xml
install -d %{buildroot}%{_localstatedir}/log/glusterfs/bricks
mv %{buildroot}%{state}/groups %{buildroot}%{_datadir}/glusterfs
chmod a-x %{buildroot}%{_libexecdir}/gluster-bench/gluster_bench/*.py

%pre client -f client.pre

%pre server -f server.pre

%post server
# Its members have root's access to the volumes.
getent group gluster >/dev/null || groupadd --system gluster
%{?systemd_post:%systemd_post glusterd.service}
if [ "$1" -gt 1 ] && gluster-daemons list | grep -q ' outdated '; then
    echo "Bricks or daemons still run the former version."
    echo "To restart them safely, once all servers have the new packages: gluster pool restart"
fi

# Only what is missing: the option groups are the administrator's to change.
%posttrans server
mkdir -p %{state}/groups
for file in %{_datadir}/glusterfs/groups/*; do
    [ -e "%{state}/groups/${file##*/}" ] || cp "$file" %{state}/groups
done
if [ -d %{saved} ]; then
    for file in %{saved}/*; do
        [ ! -e "$file" ] || [ -e "%{state}/${file##*/}" ] || cp -p "$file" %{state} || exit 1
    done
    rm -r %{saved}
fi

# Bricks and daemons outlive their glusterd, but not the package.
%preun server
%{?systemd_preun:%systemd_preun glusterd.service gluster-bricks.service}
[ "$1" != 0 ] || gluster-daemons stop || :

# Not gluster-bricks.service: an upgrade must not restart it.
%postun server
%{?systemd_postun_with_restart:%systemd_postun_with_restart glusterd.service}
exit 0

%files client
%license COPYING
%config(noreplace) %{_sysconfdir}/logrotate.d/glusterfs-common
%{_bindir}/gluster-bench
%{_libexecdir}/gluster-bench
%{_sbindir}/glusterfs
%{_sbindir}/glusterfsd
%{_sbindir}/mount.*glusterfs
%{_sbindir}/umount.fuse.glusterfs
%{_sbindir}/gluster-join
%{_mandir}/man8/gluster-join.8*
%{_bindir}/gluster-vhost-user-blk
%{_unitdir}/gluster-vhost-user-blk@.service
%{_mandir}/man1/gluster-bench.1*
%{_mandir}/man1/gluster-vhost-user-blk.1*
%{_mandir}/man8/*glusterfs*.8*
%dir %{_localstatedir}/log/glusterfs
%dir %{_localstatedir}/log/glusterfs/bricks

%files server
%dir %{_sysconfdir}/glusterfs
%config(noreplace) %{_sysconfdir}/glusterfs/glusterd.vol
%{_unitdir}/gluster-bricks.service
%{_unitdir}/glusterd.service
%{_prefix}/lib/firewalld/services/mortar.xml
%{_libexecdir}/glusterd-*
%{_libexecdir}/mortar
%{_sbindir}/gluster
%{_sbindir}/gluster-daemons
%{_sbindir}/gluster-migration-check
%{_sbindir}/gluster-restore
%{_sbindir}/glusterd
%{_bindir}/glusterfind
%{_datadir}/bash-completion/completions/gluster
%doc %{_datadir}/doc/mortar
%{_datadir}/glusterfs
%{_mandir}/man8/gluster[-.d]*
%{_mandir}/man8/glusterfind.8*
%{state}

%files gfapi
%license COPYING
%{_libdir}/libgfapi.so.0*
%{nbdkit_plugins}/nbdkit-gluster-plugin.so
%{_mandir}/man1/nbdkit-gluster-plugin.1*

%files gfapi-devel
%{_includedir}/glusterfs
%{_libdir}/libgfapi.so
%{_libdir}/pkgconfig/glusterfs-api.pc

%changelog
* Sat Dec 26 2026 Mortar maintainers <maintainers@mortar.invalid>
- First RPM packages.
