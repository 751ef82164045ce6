# SPDX-License-Identifier: LGPL-2.1-or-later
# A thin front to meson. `sudo make demo` and `sudo make check` are all that a newcomer needs.
BUILD   ?= build
PREFIX  ?= /usr
DESTDIR ?=
REPO    ?= $(BUILD)/repo
CHAOS_SECONDS ?= 3600

# Debian's own GCC is too old, but it has clang 22, which the deps- targets then install.
CC_IS_OLD = ! echo '__GNUC__ __clang_major__' | cc -E -P - 2>/dev/null | \
    awk '{ is_new = $$1 + 0 >= 16 || $$2 + 0 >= 22 } END { exit !is_new }'
ifeq ($(origin CC) $(shell [ -e /etc/debian_version ] && $(CC_IS_OLD) && echo old),default old)
export CC = clang-22
endif

.PHONY: all build docs deb repo rpm demo demo-cluster quick check release release-summary queue \
    queue-summary soak chaos bench bench-quick bench-ceiling applications scale install clean

all: build

build: $(BUILD)/build.ninja
	ninja -C $(BUILD)

$(BUILD)/build.ninja:
	meson setup $(BUILD) --prefix=$(PREFIX)

# Debian packages for the level asked for: build < deb, demo < check < soak. A release needs
# those of the soak.
deps-%:
	./scripts/install-packages $*
	$(if $(filter soak,$*),./scripts/build-storage-guest)
	$(if $(filter soak,$*),./scripts/build-arm64-guest)

# The manual as an offline site, in $(BUILD)/site.
docs: deps-docs
	packaging/site/make-site $(BUILD)/site

# A package manager removes GlusterFS even if our packages then refuse to replace it, so building
# them ends with their check.
CHECK_MIGRATION = @if [ -d /var/lib/glusterd/vols ] && ! scripts/gluster-migration-check; then \
    echo "The packages are built, but do not install them on this server yet." >&2; exit 1; fi

# Debian packages of Mortar, in $(BUILD)/deb. RAFT names a source archive of libraft to link in.
deb: deps-deb
	$(if $(RAFT),packaging/debian/set-up-with-raft $(BUILD) "$(RAFT)")
	$(MAKE) $(BUILD)/build.ninja
	packaging/debian/make-packages $(BUILD)
	$(CHECK_MIGRATION)

# Adds them to the apt repository in $(REPO), and signs it with the GnuPG key $(KEY).
repo: deb
	packaging/debian/make-repository $(BUILD)/deb "$(REPO)" "$(KEY)"

# RPM packages, in $(BUILD)/rpm. RAFT names a source archive of libraft to link in.
rpm:
	packaging/rpm/make-packages $(BUILD) "$(RAFT)"
	$(CHECK_MIGRATION)

demo: deps-demo
	$(MAKE) $(BUILD)/build.ninja
	ninja -C $(BUILD) demo
	MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/demo.py --closing

# With CONSOLE=PORT the servers keep running, and their web console is on that port.
demo-cluster: deps-demo
	$(MAKE) $(BUILD)/build.ninja
	ninja -C $(BUILD) demo
	MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/demo_cluster.py $(if $(CONSOLE),--console $(CONSOLE))

quick: deps-check
	python3 tests/run.py quick --build $(BUILD) $(if $(AREA),--area $(AREA))

check: deps-check
	python3 tests/run.py check --build $(BUILD)

# ONLY names parts, separated by |. MINUTES limits the time.
RUN_LIMITS = $(if $(ONLY),--only '$(subst |,' --only ',$(ONLY))') \
    $(if $(MINUTES),--minutes $(MINUTES))

# Resumes an unfinished release, unless RESTART is set.
release: deps-soak
	python3 tests/run.py release --build $(BUILD) $(RUN_LIMITS) $(if $(RESTART),--restart)

release-summary:
	python3 tests/run.py release --build $(BUILD) --summary

# The parts with a guest or a container, oldest result first.
queue: deps-soak
	python3 tests/run.py queue --build $(BUILD) $(RUN_LIMITS)

queue-summary:
	python3 tests/run.py queue --build $(BUILD) --summary

# Searches with new seeds until it is interrupted.
soak: deps-soak
	python3 tests/run.py soak --build $(BUILD) $(RUN_LIMITS)

# CHAOS_SECONDS of faults with a new seed, which MORTAR_SEED overrides.
CHAOS_SEEDS ?= 5
chaos: deps-check
	$(MAKE) build
	MORTAR_BUILD=$(abspath $(BUILD)) python3 tests/chaos/resizing.py
	for seed in $$(seq $(CHAOS_SEEDS)); do MORTAR_BUILD=$(abspath $(BUILD)) MORTAR_SEED=$$seed \
	    python3 tests/chaos/administrator.py || exit; done
	for threads in "" MORTAR_BUSY_LANES=1; do env $$threads MORTAR_BUILD=$(abspath $(BUILD)) \
	    MORTAR_ROUNDS=soak python3 tests/chaos/chaos.py --seconds $$(($(CHAOS_SECONDS) / 2)) \
	    --dns --bridged || exit; done

# What maintenance costs with SCALE_FILES files, and with a tenth of them. It needs an idle machine.
SCALE_FILES ?= 1000000
scale: deps-check
	$(MAKE) build
	set -e; for dimension in volumes servers snapshots limits keys; do \
	    MORTAR_BUILD=$(abspath $(BUILD)) MORTAR_TIMED=1 python3 tests/scale/pools.py $$dimension; \
	done
	MORTAR_BUILD=$(abspath $(BUILD)) MORTAR_TIMED=1 \
	    python3 tests/scale/maintenance.py --files $(SCALE_FILES) --limit 172800
	set -e; for layout in "replica 3" "disperse 6 redundancy 2"; do \
	    MORTAR_BUILD=$(abspath $(BUILD)) MORTAR_TIMED=1 \
	    python3 tests/scale/clients.py --volume "$$layout"; done

# Real programs on every pair of the choices that sites make.
applications: deps-check
	$(MAKE) build
	MORTAR_BUILD=$(abspath $(BUILD)) python3 tests/applications/healthy_pool.py

WITHOUT_CEPH = --system mortar --system glusterfs
bench: deps-soak
	$(MAKE) build
	set -e; for name in links.py \
	    "headline.py $(if $(wildcard /usr/bin/ceph-osd),,$(WITHOUT_CEPH))" \
	    bench.py everyday_table.py "everyday_table.py --cluster" \
	    latency.py qemu_table.py gfapi.py streams.py replicate.py heal.py heal_guest.py \
	    distribute.py shard.py request_cost.py "vhost_user_blk.py --fetch" vhost_user_blk.py \
	    disperse.py journal_services.py nfs_servers.py commands.py server_cpu.py \
	    console_cost.py replica_streams.py small_work.py slow_images.py slow_work.py \
	    "checksums.py --short" checksums.py "checksums.py --hard-disks"; do \
	    MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/$$name; done
	set -e; for disks in "--files 500" "--files 100 --hard-disks"; do \
	    MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/everyday_table.py --small-files $$disks \
	    --system mortar --system glusterfs --volume "replica 3" --volume "2 x replica 3" \
	    --volume "disperse 6 redundancy 2"; done

# This build against BASE, a commit or a built directory, in five minutes after the builds.
bench-quick: deps-demo
	$(if $(BASE),,$(error name a commit or a built directory: make bench-quick BASE=COMMIT))
	$(MAKE) $(BUILD)/build.ninja
	ninja -C $(BUILD) demo bench/slow-syncs.so
	MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/quick.py "$(BASE)"

# What the busiest thread would allow on fast hardware: as it runs here, then with busy lanes.
bench-ceiling: deps-soak
	$(MAKE) build
	MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/ceiling.py
	MORTAR_BUILD=$(abspath $(BUILD)) python3 bench/ceiling.py --busy --system mortar \
	    --only 'MiB|KiB'

# The build may have been set up with another prefix.
install: $(BUILD)/build.ninja
	meson setup --reconfigure $(BUILD) --prefix=$(PREFIX)
	packaging/build-installed $(BUILD)
	DESTDIR=$(DESTDIR) meson install --no-rebuild -C $(BUILD)

clean:
	rm -rf $(BUILD) $(BUILD)-asan $(BUILD)-tsan $(BUILD)-fuzz
