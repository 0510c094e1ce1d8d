# Three nodes with one consensus, on the pods' own network. See tools/manual/containers.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ringroad
data:
  # dataplane.sh replaces the words between @ signs in each pod.
  node.json: |
    {
      "local_node": {"node_id": @NODE@, "bind_address": "@ADDRESS@"},
      @PEERS@,
      "ports": [@PORT@],
      "memory": {"mode": "@MEMORY@"},
      "limits": {"nodes_max": 3},
      "security": {"tls": {"directory": "/etc/ringroad/tls"}},
      "consensus": {"directory": "/var/lib/ringroad/log"},
      "metrics": {"listen": "@EVERYWHERE@:9090"}
    }
  dataplane.sh: |
    set -eu
    node=${POD##*-}
    install -d -m 700 /etc/ringroad/tls
    install -m 600 /certificates/* /etc/ringroad/tls
    ln -sf /revocations/crl.pem /etc/ringroad/tls/crl.pem
    # format writes the identity last, and refuses a log that was in use.
    if [ ! -e /var/lib/ringroad/log/identity ]; then
      if ! grep -qsw "$node" /new-logs/nodes; then
        echo "node $node has no log; fix: if it is no member of a running cluster, list it with:" \
          "kubectl create configmap ringroad-new-logs --from-literal=nodes=$node"
      elif [ "$(grep -ow '[123]' /new-logs/nodes | sort -u | wc -l)" = 2 ]; then
        echo "two empty logs could form a second cluster; fix: list one node in" \
          "ringroad-new-logs, restart its pod, and add and promote it before the next"
      else
        ringroad-log format --node "$node" --members 1,2,3 /var/lib/ringroad/log
      fi
    fi
    # The kubelet probes the pod's address.
    case ${POD_IP:-} in *:*) everywhere='[::]' ;; *) everywhere=0.0.0.0 ;; esac
    card=${PCIDEVICE_EXAMPLE_COM_RINGROAD:-}  # see cards.patch
    if [ -n "$card" ]; then
      address=10.77.0.$node port='{"kind": "nic", "device": "'$card'"}' memory=huge
      peers="\"cluster_nodes\": [$(seq 3 | grep -vx "$node" |
        sed 's/.*/{"node_id": &, "endpoints": [{"address": "10.77.0.&"}]}/' | paste -sd,)]"
    else
      # A pod's address changes. Once DNS has its own, it also has those of all earlier pods. The
      # node announces itself to them.
      address=$POD_IP port='{"kind": "udp"}' memory=none
      until all=$(getent ahosts ringroad | cut -d' ' -f1 | sort -u) &&
        echo "$all" | grep -qFx "$address"; do
        echo "waiting for $address in the DNS answer for the service ringroad"
        sleep 1
      done
      peers="\"discovery\": {\"addresses\": [$(echo "$all" | sed 's/.*/"&"/' | paste -sd,)]}"
    fi
    sed "s/@NODE@/$node/g; s/@ADDRESS@/$address/; s/@PEERS@/$peers/; s|@PORT@|$port|
      s/@MEMORY@/$memory/; s/@EVERYWHERE@/$everywhere/" /template/node.json >/etc/ringroad/new.json
    mv /etc/ringroad/new.json /etc/ringroad/node.json
    exec ringroad-dataplane --config /etc/ringroad/node.json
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
      containers:
        - name: dataplane
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command: [sh, /template/dataplane.sh]
          env:
            - {name: RINGROAD_RUNTIME_DIR, value: /run/ringroad}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          # The pod's programs end first. Otherwise the cluster keeps their locks for two minutes.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          # Fails only if control reports a stuck dataplane. So a long start passes, and a control
          # process that is down does not take the dataplane with it.
          livenessProbe:
            exec:
              command:
                - sh
                - -c
                - '! ringroad node show --json --timeout 3 | grep ''"reason": *"has not moved'''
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
            - {name: revocations, mountPath: /revocations}
            - {name: settings, mountPath: /etc/ringroad}
            - {name: sockets, mountPath: /run/ringroad}
            - {name: data, mountPath: /var/lib/ringroad}
            - {name: tmp, mountPath: /tmp}
        - name: control
          image: localhost/ringroad:latest
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - until [ -e /etc/ringroad/node.json ]; do sleep 1; done;
              exec ringroad-control --config /etc/ringroad/node.json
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
            - {name: revocations, mountPath: /revocations}
            - {name: settings, mountPath: /etc/ringroad}
            - {name: sockets, mountPath: /run/ringroad}
            - {name: data, mountPath: /var/lib/ringroad}
      volumes:
        - {name: template, configMap: {name: ringroad}}
        # The nodes that may create a log. This file must not define the ConfigMap: each apply would
        # bring it back, and a member that has lost its volume would vote with an empty log.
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
        # A volume of its own: the list may be missing, and a subPath mount is never updated.
        - name: revocations
          secret:
            secretName: ringroad
            optional: true
            items: [{key: crl.pem, path: crl.pem}]
        - {name: settings, emptyDir: {medium: Memory}}
        - {name: sockets, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
