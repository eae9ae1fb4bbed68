apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: shared
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/no-provisioner
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data:
  # The template denies other names, as a name server outside the cluster would.
  Corefile: |
    cluster.local:53 {
      errors
      ready
      health {
        lameduck 5s
      }
      kubernetes cluster.local {
        ttl {$TTL}
      }
      cache {$TTL}
    }
    .:53 {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec:
  clusterIP: 10.96.0.10
  selector: {app: coredns}
  ports:
    - {name: udp, port: 53, protocol: UDP}
    - {name: tcp, port: 53}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 2}
  selector:
    matchLabels: {app: coredns}
  template:
    metadata:
      labels: {app: coredns}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {app: coredns}
      containers:
        - name: coredns
          image: coredns:1
          args: [-conf, /config/Corefile]
          env:
            - {name: TTL, value: "5"} # seconds; most clusters have 30
          readinessProbe:
            httpGet: {path: /ready, port: 8181}
            periodSeconds: 2
          resources:
            requests: {cpu: 100m}
          volumeMounts:
            - {name: config, mountPath: /config}
      volumes:
        - name: config
          configMap: {name: coredns}
---
# The tests' control: a durable Redis with a master's share of the CPUs. It is slow only if the machine is.
apiVersion: apps/v1
kind: Deployment
metadata: {name: plain-redis, namespace: kube-system}
spec:
  selector:
    matchLabels: {app: plain-redis}
  template:
    metadata:
      labels: {app: plain-redis}
    spec:
      nodeName: node1
      containers:
        - name: redis
          image: redis:8
          args: [redis-server, --protected-mode, "no", --appendonly, "yes", --appendfsync, always]
          readinessProbe:
            tcpSocket: {port: 6379}
            periodSeconds: 2
          resources:
            requests: {cpu: 250m}
---
apiVersion: v1
kind: Service
metadata: {name: plain-redis, namespace: kube-system}
spec:
  selector: {app: plain-redis}
  ports:
    - {port: 6379}
