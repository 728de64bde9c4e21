// The shipped manifests in a cluster of three nodes. The visitors use the service `web` directly, so no Ingress hides a failure.

import { strict as assert } from 'node:assert'
import {
  cutOffFromPeers,
  expectDashboard,
  expectReleaseCheck,
  report,
  Site,
  shipped,
  untilWhole,
} from './checks.ts'
import { startControlPlane, startNode } from './cluster.ts'
import { KUBECTL } from './commands.ts'
import { type Images, NEW, OLD, replaced, type Starter } from './images.ts'
import { type Lab, until } from './lab.ts'
import { tryUpgrade } from './upgrade.ts'

export async function tryKubernetes(lab: Lab, images: Images): Promise<void> {
  const operator = await lab.operator()
  await startControlPlane(operator)
  const [first, second, third] = await Promise.all([
    startNode(lab, operator, 1, images),
    startNode(lab, operator, 2, images),
    startNode(lab, operator, 3, images),
  ])
  const field = (resource: string, path: string) =>
    operator.run(`kubectl get ${resource} -o 'jsonpath={${path}}'`)
  const podOn = (node: string) =>
    field(`pods --field-selector spec.nodeName=${node}`, '.items[0].metadata.name')
  const rolledOut = () => operator.run(KUBECTL.wait)
  const meshIn = (pod: string) => (args: string) => operator.run(`kubectl exec ${pod} -- mesh ${args}`)
  const check = (image: string) => operator.run(KUBECTL.check.replace(NEW, image))
  const copyManifests = ({ image, code }: Starter) =>
    operator.write('kubernetes.yaml', replaced(shipped('deploy/kubernetes.yaml', code), OLD, image))

  copyManifests(images.former)
  operator.write('check-pod.json', shipped('deploy/check-pod.json'))
  await operator.run(KUBECTL.makeSecret)
  await operator.run(KUBECTL.storeSecrets)
  await operator.run(KUBECTL.apply)
  await rolledOut()
  const site = new Site(operator, `http://${await field('service web', '.spec.clusterIP')}`)
  await site.untilServed()
  report('ok     three pods form a cluster')
  const mesh = meshIn(await podOn(first.name))

  await tryUpgrade(site, images, {
    peers: ['mesh-0', 'mesh-1', 'mesh-2'].map(meshIn),
    check: ({ image }) => check(image),
    async rollOut(starter) {
      copyManifests(starter)
      await operator.run(KUBECTL.apply)
      await rolledOut()
    },
  })

  const printed = operator.start('dash', `sleep infinity | ${KUBECTL.dash}`)
  operator.start('port-forward', KUBECTL.forward)
  await expectDashboard(operator, printed)

  await expectReleaseCheck(check)

  await site.planned('a rollout of a new page and a new class', async () => {
    await operator.run(KUBECTL.rollOut)
    await rolledOut()
  })
  await site.expectNewRelease()

  await site.planned('a node is drained, and returns', async () => {
    await operator.run(KUBECTL.drain.replace('NODE', second.name))
    await assert.rejects(
      operator.run(`${KUBECTL.drain.replace('NODE', third.name)} --timeout 10s`),
      /disruption budget/,
    )
    for (const { name } of [second, third]) await operator.run(KUBECTL.uncordon.replace('NODE', name))
    await rolledOut()
  })

  await site.unplanned('a container is killed', async () => {
    const pod = `pod ${await podOn(second.name)}`
    const container = await field(pod, '.status.containerStatuses[0].containerID')
    await second.run(
      `ctr --namespace k8s.io tasks kill --signal KILL ${container.replace('containerd://', '')}`,
    )
    await until(
      'it has restarted',
      async () => (await field(pod, '.status.containerStatuses[0].restartCount')) !== '0',
    )
    await rolledOut()
    await untilWhole(mesh)
  })

  await site.unplanned('a node is cut off from the other two', async () => {
    await cutOffFromPeers(second)
    await rolledOut()
    await untilWhole(mesh)
  })

  await startNode(lab, operator, 4, images)
  await site.unplanned('a node is lost with its disk, and one with a new address replaces it', async () => {
    const pod = await podOn(third.name)
    await operator.run(`ip link set ${third.name} down`)
    await third.end()
    await operator.run(KUBECTL.giveUp.replace('NODE', third.name).replaceAll('mesh-2', pod))
    await rolledOut()
    await untilWhole(mesh)
  })
}
