# Three nodes with one consensus, on the pods' own network. See tools/manual/containers.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ringroad-start  # the pods of 0.5.0 need the ConfigMap ringroad until they are replaced
data:
  # Each line is a KEY and a VALUE for `ringroad config set`, which each start runs.
  settings: |
    /limits/nodes_max 3
    /security/tls/directory /var/lib/ringroad/tls
    /security/tls/issuer /var/lib/ringroad/authority
    /consensus/directory /var/lib/ringroad/log
  dataplane.sh: |
    set -eu
    node=${POD##*-}
    cd /var/lib/ringroad
    install -d -m 700 tls authority
    # The node renews its certificate, so the secret replaces it only when the secret has changed.
    if ! sha256sum --status --check secret.applied 2>/dev/null; then
      install -m 600 /certificates/* tls; sync tls/ca.pem tls/node.*
      sha256sum /certificates/* >secret.applied
    fi
    # Only the control container has the targets, so the authority's key is never on the volume.
    ln -sf /authority/ca.pem /authority/ca.key authority
    ln -sf /authority/crl.pem tls/crl.linked.pem

    edit() { ringroad config "$@" --config new.json >/dev/null; }
    echo '{"local_node": {"node_id": '$node', "bind_address": "127.0.0.1"}}' >new.json
    [ ! -e node.json ] || cp node.json new.json
    for key in $(grep -so '^/[^ ]*' settings.applied | tac) /discovery/addresses /cluster_nodes; do
      grep -q "^$key " /template/settings || edit unset "$key"
    done
    card=${PCIDEVICE_EXAMPLE_COM_RINGROAD:-}  # see cards.patch
    if [ -n "$card" ]; then
      edit set /local_node/bind_address "10.77.0.$node"
      edit set /memory/mode huge
      edit set /ports '[{"kind": "nic", "device": "'$card'"}]'
      edit set /cluster_nodes "[$(seq 3 | grep -vx "$node" |
        sed 's/.*/{"node_id": &, "endpoints": [{"address": "10.77.0.&"}]}/' | paste -sd,)]"
    else
      # A pod's address changes. Once DNS has its own, it also has those of all earlier pods. The
      # node announces itself to them.
      until all=$(getent ahosts ringroad | cut -d' ' -f1 | sort -u) &&
        echo "$all" | grep -qFx "$POD_IP"; do
        echo "waiting for $POD_IP in the DNS answer for the service ringroad"; sleep 1
      done
      edit set /local_node/bind_address "$POD_IP"
      edit set /ports '[{"kind": "udp"}]'
      edit set /memory/mode none
      edit set /discovery/addresses "[$(echo "$all" | sed 's/.*/"&"/' | paste -sd,)]"
    fi
    case ${POD_IP:-} in *:*) everywhere='[::]' ;; *) everywhere=0.0.0.0 ;; esac
    edit set /metrics/listen "\"$everywhere:9090\""  # the kubelet probes the pod's address
    grep ^/ /template/settings | while read -r key value; do edit set "$key" "$value"; done
    sync new.json; mv new.json node.json; cp /template/settings settings.applied
    touch /run/ringroad/configured

    # format and restore write the identity last.
    if [ -e /new-logs/restore ]; then
      until [ -e log/identity ]; do echo "waiting for ringroad log restore"; sleep 5; done
    elif [ ! -e log/identity ]; then
      grep -qs '1.*2.*3' /new-logs/nodes && kind=--members=1,2,3 || kind=--join
      ringroad log format --node "$node" $kind log
    fi
    exec ringroad-dataplane --config /var/lib/ringroad/node.json
---
apiVersion: v1
kind: Service
metadata:
  name: ringroad
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # a node is ready only after it has found the others
  selector: {app: ringroad}
  ports:
    - {name: metrics, port: 9090}
---
# A pod is evicted only while all others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ringroad
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: IfHealthyBudget  # an unready pod may hold a needed vote or copy
  selector:
    matchLabels: {app: ringroad}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ringroad
spec:
  serviceName: ringroad
  replicas: 3
  ordinals: {start: 1}  # ringroad-1 is node 1
  podManagementPolicy: Parallel  # a node is ready only with a quorum
  # A rolling update ignores the budget, and deletes a pod while another is down. Use ./update.
  # The null removes the default that a StatefulSet with rolling updates has stored.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app: ringroad}
  template:
    metadata:
      labels: {app: ringroad}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # their variables would begin with RINGROAD_
      shareProcessNamespace: true  # control watches the programs that offer services
      securityContext:
        runAsNonRoot: true
        runAsUser: 8899
        runAsGroup: 8899
        fsGroup: 8899
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: ringroad}
      # As a sidecar, the dataplane stops only after the pod's programs have ended. Its stop is
      # plain: an announced restart would only hold the names and jobs of agents that are gone.
      initContainers:
        - name: dataplane
          restartPolicy: Always
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command: [sh, /template/dataplane.sh]
          env:
            - {name: RINGROAD_RUNTIME_DIR, value: /run/ringroad}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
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
          resources:
            requests: {cpu: 500m}
            # The dataplane's memory budget is half of this. The rest is for programs' arenas.
            limits: {memory: 2Gi}
          securityContext: &least
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: template, mountPath: /template}
            - {name: new-logs, mountPath: /new-logs}
            - {name: certificates, mountPath: /certificates, subPathExpr: $(POD)}
            - {name: sockets, mountPath: /run/ringroad}
            - {name: data, mountPath: /var/lib/ringroad}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: control
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - until [ -e /run/ringroad/configured ]; do sleep 1; done;
              exec ringroad-control --config /var/lib/ringroad/node.json
          env:
            - {name: RINGROAD_RUNTIME_DIR, value: /run/ringroad}
            - {name: STATE_DIRECTORY, value: /var/lib/ringroad}  # of the audit log
          ports:
            - {name: metrics, containerPort: 9090}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            initialDelaySeconds: 10
          readinessProbe:
            httpGet: {path: /syncz/voter, port: metrics}
            periodSeconds: 1
            successThreshold: 3
            failureThreshold: 2
          resources:
            limits: {cpu: 500m, memory: 256Mi}
          securityContext: *least
          volumeMounts:
            - {name: authority, mountPath: /authority}
            - {name: sockets, mountPath: /run/ringroad}
            - {name: data, mountPath: /var/lib/ringroad}
      volumes:
        - {name: template, configMap: {name: ringroad-start}}
        # Lets empty volumes found a cluster. This file must not define the ConfigMap: each apply
        # would bring it back, and a member that has lost its volume would vote with an empty log.
        - {name: new-logs, configMap: {name: ringroad-new-logs, optional: true}}
        - name: certificates
          secret:
            secretName: ringroad
            defaultMode: 0440
            items:
              - {key: ca.pem, path: ringroad-1/ca.pem}
              - {key: 1.pem, path: ringroad-1/node.pem}
              - {key: 1.key, path: ringroad-1/node.key}
              - {key: ca.pem, path: ringroad-2/ca.pem}
              - {key: 2.pem, path: ringroad-2/node.pem}
              - {key: 2.key, path: ringroad-2/node.key}
              - {key: ca.pem, path: ringroad-3/ca.pem}
              - {key: 3.pem, path: ringroad-3/node.pem}
              - {key: 3.key, path: ringroad-3/node.key}
        - name: authority
          secret:
            secretName: ringroad
            defaultMode: 0440
            optional: true  # the key and the list may be missing
            items:
              - {key: ca.pem, path: ca.pem}
              - {key: ca.key, path: ca.key}
              - {key: crl.pem, path: crl.pem}
        - {name: sockets, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
