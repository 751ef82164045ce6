/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd and gsyncd both know of geo-replication (docs/spec/mortar-geo-replication.md). */
#pragma once

#define GSYNCD_VERB "gsyncd" /* the first argument of glusterfs */
#define GEO_DIR "geo-replication"
/* In a session's directory, each followed by the primary volume's id. */
#define GEO_KEY_PREFIX "key-"
#define GEO_STATE_PREFIX "state-"
/* What `gsyncd authorize` prints before the secondary volume's id. */
#define GEO_AUTHORIZED "Authorized for volume id "
