# A node on each host with the label ringroad=node, for the programs of that host's other pods.
# tools/manual/containers.md says what to prepare and to change.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ringroad-node
spec:
  selector:
    matchLabels: {app: ringroad-node}
  # A restart interrupts the programs of that host, so the operator chooses its time.
  updateStrategy: {type: OnDelete}
  template:
    metadata:
      labels: {app: ringroad-node}
      annotations:
        k8s.v1.cni.cncf.io/networks: ringroad
    spec:
      nodeSelector: {ringroad: node}
      automountServiceAccountToken: false
      enableServiceLinks: false  # their variables would begin with RINGROAD_
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 8899
        runAsGroup: 8899
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: dataplane
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -euc
            - file=/etc/ringroad/node.json;
              ringroad config set /ports/0/device "$PCIDEVICE_EXAMPLE_COM_RINGROAD" --config $file;
              rm -f /tmp/restart; sh -c 'echo $PPID' >/tmp/pid;
              exec ringroad-dataplane --config $file
          # The operator creates /tmp/restart to announce that the node will be back. The hook
          # waits, because the kubelet's SIGTERM would cut the dataplane's stop short.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - test -e /tmp/restart || exit 0; read -r pid </tmp/pid;
                    kill -USR2 $pid && exec tail --pid=$pid --follow /dev/null
          env: &env
            - {name: RINGROAD_RUNTIME_DIR, value: /run/ringroad}
          # Fails only if control reports a stuck dataplane. So a long start passes, and a control
          # process that is down does not take the dataplane with it.
          livenessProbe:
            exec:
              command:
                - sh
                - -c
                - >-
                  ! ringroad node show --json --timeout 3 | python3 -c 'import json, sys;
                  it = json.load(sys.stdin)["dataplane"]; exit(it["moves"] or not it["attached"])'
            timeoutSeconds: 10
            terminationGracePeriodSeconds: 5  # a stuck dataplane does not react to SIGTERM
          # Whole CPUs, and requests like the limits: the CPU manager then gives them to it alone.
          resources:
            limits: {cpu: 2, memory: 1Gi, hugepages-2Mi: 512Mi, example.com/ringroad: 1}
          securityContext: &least
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - &settings {name: settings, mountPath: /etc/ringroad}
            - &sockets {name: sockets, mountPath: /run/ringroad}
            - &tmp {name: tmp, mountPath: /tmp}
            - {name: hugepages, mountPath: /dev/hugepages}
        - name: control
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - until [ -e /tmp/pid ]; do sleep 1; done;
              exec ringroad-control --config /etc/ringroad/node.json
          env: *env
          ports:
            - {name: metrics, containerPort: 9090}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            initialDelaySeconds: 10
          readinessProbe:
            httpGet: {path: /syncz, port: metrics}
            periodSeconds: 2
          resources:
            limits: {cpu: 500m, memory: 256Mi}
          securityContext: *least
          volumeMounts: [*settings, *sockets, *tmp]
      volumes:
        - {name: settings, hostPath: {path: /etc/ringroad, type: Directory}}
        - {name: sockets, hostPath: {path: /run/ringroad, type: Directory}}
        - {name: hugepages, emptyDir: {medium: HugePages}}
        - {name: tmp, emptyDir: {}}
