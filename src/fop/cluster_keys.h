/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* xdata keys that cluster translators send to bricks. GlusterFS bricks ignore "mortar." keys. */
#pragma once

/* XATTROP: the new values and their index entries are on disk before the reply. */
#define DURABLE_KEY "mortar.durable"
