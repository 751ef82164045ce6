/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which xattrs self-heal, rebalance, the change journal and geo-replication leave out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fop/xattr_rules.h"

enum {
    VOLUME = COPIER_JOURNAL | COPIER_GEOREP,
    SUBVOLUME = VOLUME | COPIER_MIGRATE,
    BRICK = SUBVOLUME | COPIER_HEAL,
};

static void xattrs_stay_where_they_belong(void **state)
{
    static const struct {
        const char *name;
        unsigned excluded;
    } samples[] = {
        { "user.trusted.afr.dirty", 0 },
        { "trusted.overlay.opaque", 0 },
        { "security.capability", 0 },
        { "system.posix_acl_access", 0 },
        { "trusted.nlm-claims.0123456789abcdef", VOLUME },
        { "trusted.glusterfs.shard.block-size", VOLUME },
        { "trusted.glusterfs.a", VOLUME },
        { "trusted.glusterfs.timely", VOLUME },
        { "trusted.glusterfs.1234.xtime", VOLUME | COPIER_HEAL },
        { "trusted.glusterfs.mdata", VOLUME | COPIER_HEAL },
        { "trusted.glusterfs.dht", SUBVOLUME },
        { "trusted.glusterfs.dht.linkto", SUBVOLUME },
        { "trusted.glusterfs.geo-mark-void", SUBVOLUME },
        { "trusted.mortar.migration", SUBVOLUME },
        { "trusted.ec.version", SUBVOLUME },
        { "trusted.afr.v-client-0", BRICK },
        { "trusted.bit-rot.mortar", BRICK },
        { "trusted.glusterfs.quota.mortar-usage", BRICK },
        { "trusted.glusterfs.volume-id", BRICK },
        { "trusted.gfid2path.0123", BRICK & ~COPIER_JOURNAL },
        { "trusted.SGI_ACL_FILE", BRICK & ~COPIER_JOURNAL },
        { "trusted.gfid", COPIER_HEAL | COPIER_GEOREP },
        { "trusted.gfids", COPIER_GEOREP },
        { "security.selinux", COPIER_HEAL | COPIER_GEOREP },
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(samples); i++)
        for (unsigned copier = COPIER_HEAL; copier <= COPIER_GEOREP; copier <<= 1)
            if (xattr_is_excluded(samples[i].name, copier) != !!(samples[i].excluded & copier))
                fail_msg("%s, for copier %u", samples[i].name, copier);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(xattrs_stay_where_they_belong) };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
