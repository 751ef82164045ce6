# SPDX-License-Identifier: LGPL-2.1-or-later
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
  namespace: mortar-csi
spec:
  selector:
    matchLabels: {app: mortar-csi-node}
  template:
    metadata:
      labels: {app: mortar-csi-node}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
        - operator: Exists
      # The driver has the node's systemd run the mounts, so that they outlive this pod.
      hostPID: true
      hostNetwork: true
      containers:
        - name: driver
          image: mortar-csi
          args:
            - --endpoint=unix:///csi/csi.sock
            - --servers=$(SERVERS)
            - --volume=$(VOLUME)
            - --node=$(NODE)
            - --host-pid=1
          envFrom:
            - configMapRef: {name: mortar-csi}
          env:
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          securityContext: {privileged: true}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: registrar
          image: csi-node-driver-registrar
          securityContext: {seLinuxOptions: {type: spc_t}}  # to reach the driver's socket
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/mortar.csi/csi.sock
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - name: socket
          hostPath: {path: /var/lib/kubelet/plugins/mortar.csi, type: DirectoryOrCreate}
        - name: registration
          hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}
