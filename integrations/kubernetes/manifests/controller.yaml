# SPDX-License-Identifier: LGPL-2.1-or-later
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: mortar-csi
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: mortar-csi-controller}
  template:
    metadata:
      labels: {app: mortar-csi-controller}
    spec:
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      # The servers see the node's address, and are found by the node's resolver.
      hostNetwork: true
      containers:
        - name: driver
          image: mortar-csi
          args:
            - --endpoint=unix:///csi/csi.sock
            - --servers=$(SERVERS)
            - --volume=$(VOLUME)
            - --credential=/credential
          envFrom:
            - configMapRef: {name: mortar-csi}
          securityContext: {privileged: true}  # it mounts the volume
          resources:
            requests: {cpu: 10m, memory: 128Mi}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: credential, mountPath: /credential, readOnly: true}
            - {name: identities, mountPath: /var/lib/glusterd/identities, readOnly: true}
        - name: provisioner
          image: csi-provisioner
          securityContext: {seLinuxOptions: {type: spc_t}}  # to reach the driver's socket
          args: [--csi-address=/csi/csi.sock, --timeout=60s, --worker-threads=8]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: csi-resizer
          securityContext: {seLinuxOptions: {type: spc_t}}  # to reach the driver's socket
          args: [--csi-address=/csi/csi.sock, --timeout=60s]
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: snapshotter
          image: csi-snapshotter
          securityContext: {seLinuxOptions: {type: spc_t}}  # to reach the driver's socket
          args: [--csi-address=/csi/csi.sock, --timeout=60s]
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - name: socket
          emptyDir: {}
        - name: credential
          secret: {secretName: credential, defaultMode: 256}  # 0400
        - name: identities  # the node's key, if the pool is secured
          hostPath: {path: /var/lib/glusterd/identities, type: DirectoryOrCreate}
