#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Stands in for the sidecar that tells the kubelet where the driver's socket is."""
import concurrent.futures

import grpc

# PluginInfo's fields 1 to 4: type, name, endpoint and supported version.
FIELDS = b"CSIPlugin", b"mortar.csi", b"/run/csi.sock", b"1.0.0"
INFO = b"".join(bytes([number << 3 | 2, len(text)]) + text for number, text in enumerate(FIELDS, 1))

server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [
    grpc.method_handlers_generic_handler("pluginregistration.Registration", {
        "GetInfo": grpc.unary_unary_rpc_method_handler(lambda *_: INFO),
        "NotifyRegistrationStatus": grpc.unary_unary_rpc_method_handler(lambda *_: b"")})])
server.add_insecure_port("unix:///var/lib/kubelet/plugins_registry/mortar.csi-reg.sock")
server.start()
server.wait_for_termination()
