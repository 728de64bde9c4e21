// A Kubernetes cluster in a lab. Its control plane and its DNS run on the operator's machine.

import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { type Images, PAUSE } from './images.ts'
import { type Lab, type Machine, OPERATOR, until } from './lab.ts'

/** The nodes that there can be. Node n is at 10.0.0.n, and its pods are in 10.244.n.0/24. */
const NODES = [1, 2, 3, 4]
const SERVICES = '10.96.0.0/24'

/** Where Debian has them, and where their own releases go. */
export const CNI_PLUGINS = ['/usr/lib/cni', '/opt/cni/bin'].find((folder) => existsSync(`${folder}/bridge`))

const routesToPods = (nodes: readonly number[]): string =>
  nodes.map((n) => `ip route add 10.244.${n}.0/24 via 10.0.0.${n}`).join('\n')

const apply = (operator: Machine, resource: object) =>
  operator.run(`echo '${JSON.stringify(resource)}' | kubectl apply -f -`)

export async function startControlPlane(operator: Machine): Promise<void> {
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  operator.write('tokens.csv', `${token},admin,admin,system:masters\n`)
  operator.write('accounts.key', String(privateKey.export({ type: 'pkcs1', format: 'pem' })))
  // Node 1 is never lost. Its kube-proxy passes the operator's requests on to the services.
  await operator.run(`
    kubectl config set-cluster lab --server https://${OPERATOR}:6443 --insecure-skip-tls-verify
    kubectl config set-credentials admin --token ${token}
    kubectl config set-context lab --cluster lab --user admin
    kubectl config use-context lab
    ${routesToPods(NODES)}
    ip route add ${SERVICES} via 10.0.0.1`)

  operator.start('etcd', 'etcd --data-dir etcd')
  const flags = [
    '--etcd-servers http://127.0.0.1:2379',
    `--advertise-address ${OPERATOR}`,
    '--cert-dir certificates',
    '--token-auth-file tokens.csv',
    '--authorization-mode RBAC',
    `--service-cluster-ip-range ${SERVICES}`,
    '--kubelet-preferred-address-types InternalIP',
    '--service-account-issuer lab',
    '--service-account-key-file accounts.key',
    '--service-account-signing-key-file accounts.key',
  ]
  operator.start('kube-apiserver', `kube-apiserver ${flags.join(' ')}`)
  await until('the API server is ready', () => operator.run('kubectl get --raw /readyz'))

  const common = '--kubeconfig .kube/config --leader-elect=false'
  operator.start('kube-scheduler', `kube-scheduler ${common}`)
  // The default folder would be made in the host's /usr [host-untouched].
  operator.start('controllers', `kube-controller-manager ${common} --flex-volume-plugin-dir volume-plugins`)
  operator.write('Corefile', '. {\n kubernetes cluster.local {\n  kubeconfig .kube/config lab\n }\n}\n')
  operator.start('coredns', 'coredns')
  await apply(operator, {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  })
}

/** Starts node n, with the images and with one local volume. */
export async function startNode(lab: Lab, operator: Machine, n: number, images: Images): Promise<Machine> {
  const node = await lab.server(operator, n)
  const ipam = { type: 'host-local', subnet: `10.244.${n}.0/24` }
  const bridge = { type: 'bridge', bridge: 'pods', isDefaultGateway: true, hairpinMode: true, ipam }
  node.write('cni/lab.conflist', JSON.stringify({ cniVersion: '1.0.0', name: 'lab', plugins: [bridge] }))
  node.write(
    'containerd.toml',
    `version = 2
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${PAUSE}"
    restrict_oom_score_adj = true
    disable_apparmor = true
    cni = { bin_dir = "${CNI_PLUGINS}", conf_dir = "${node.folder}/cni" }`,
  )
  node.write('kubelet.json', JSON.stringify(kubeletSettings(node)))
  await node.run(`
    mkdir volume
    cp -r ${operator.folder}/.kube .
    echo 1 > /proc/sys/net/ipv4/ip_forward
    ${routesToPods(NODES.filter((other) => other !== n))}`)
  await node.makeCgroup()

  node.start('containerd', 'containerd --config containerd.toml')
  await until(`containerd runs on ${node.name}`, () => node.run('ctr version'))
  await node.run(`ctr --namespace k8s.io images import ${images.archive}`)
  const common = '--kubeconfig .kube/config --oom-score-adj 0'
  node.start('kubelet', `kubelet ${common} --config kubelet.json --node-ip 10.0.0.${n}`)
  node.start('kube-proxy', `kube-proxy ${common} --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0`)

  const onThisNode = { key: 'kubernetes.io/hostname', operator: 'In', values: [node.name] }
  await apply(operator, {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: node.name },
    spec: {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      storageClassName: 'local',
      local: { path: `${node.folder}/volume` },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onThisNode] }] } },
    },
  })
  await until(`${node.name} is ready`, () =>
    operator.run(`kubectl wait --for condition=Ready node/${node.name}`),
  )
  return node
}

const kubeletSettings = (node: Machine) => ({
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  clusterDNS: [OPERATOR],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  cgroupRoot: node.cgroup,
  failCgroupV1: false,
  // These belong to the host, which is no business of this kubelet [host-untouched].
  failSwapOn: false,
  protectKernelDefaults: true,
  volumePluginDir: `${node.folder}/volume-plugins`,
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'nodefs.available': '0%', 'imagefs.available': '0%' },
})
