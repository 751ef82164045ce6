# SPDX-License-Identifier: LGPL-2.1-or-later
"""Compares a volume's access methods with a local disk. See gluster-bench(1)."""
