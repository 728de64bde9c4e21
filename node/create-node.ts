// Puts a peer together: data directory, identity, secret, network, protocol, actors, control socket. Every error that
// it throws is in the catalogue (api/errors.ts). If it fails, it closes everything that it has opened.

import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { peerId } from '../mesh/ids.ts'
import { knownNames, withNames } from '../mesh/peer-names.ts'
import { Runtime } from './actors/runtime.ts'
import { fileOf } from './actors/type/modules.ts'
import { checkLabels, checkResources } from './actors/type/placement.ts'
import type { MeshNode, NodeOptions } from './api/node.ts'
import { checkOptions, settingsOf } from './checked-options.ts'
import { openDataDirectory } from './data-directory.ts'
import { defaultLog } from './default-log.ts'
import { MeshDriver } from './driver/driver.ts'
import { checkKeyOf, ciphersOf, describeKeys, rememberKeys } from './encryption-key.ts'
import { join, planJoining } from './joining.ts'
import { DEFAULT_LISTEN, listenAgain } from './listening.ts'
import { ActorView } from './measure/actor-view.ts'
import { diskUse, freeBytes, inTime, keptLogs } from './measure/disk-use.ts'
import { Figures } from './measure/figures.ts'
import { meshTroubles, NO_SECRET } from './measure/mesh-troubles.ts'
import { PeerQuestions } from './measure/peer-questions.ts'
import { risksOf } from './measure/risks.ts'
import { Warnings } from './measure/warnings.ts'
import { offerMetrics } from './metrics/offer.ts'
import { countHeadChanges, peerState } from './metrics/peer-state.ts'
import { Node } from './node.ts'
import { NodeEventSource } from './node-events.ts'
import { actorStatusOf, peerRef } from './node-status.ts'
import { saveCompiledCode } from './platform/code-cache.ts'
import { realClock, realPause, realRandom } from './real-world.ts'
import { loadIdentity, peerIdOf, startNetwork } from './transport/index.ts'
import { meshErrorOf } from './transport-errors.ts'
import { Credentials } from './trust/credentials.ts'
import { Doorkeeper } from './trust/doorkeeper.ts'
import { typesWithoutClass } from './types-without-class.ts'

/** Apps call it through on-demand.ts, which describes it. */
export async function createNode(options: NodeOptions): Promise<MeshNode> {
  checkOptions(options)
  const settings = settingsOf(options.settings)
  if (options.resources !== undefined) checkResources(options.resources, 'resources of createNode')
  if (options.labels !== undefined) checkLabels(options.labels, 'labels of createNode')
  const ciphers = ciphersOf(options.encryption)
  const logger = options.logger ?? defaultLog
  const directory = await openDataDirectory(resolve(options.dataDir), options.moved)
  const undo: (() => unknown)[] = [() => directory.store.close()]
  try {
    const { store } = directory
    await checkKeyOf(directory.keyId, ciphers)
    const warnFile = (text: string) => logger.warn(text)
    // Peers that have left or were expelled stay on disk, without addresses.
    const neighbours = Object.entries(store.facts.peers).flatMap(([peer, at]) =>
      at.length > 0 ? [peerId(peer)] : [],
    )
    const credentials = await Credentials.open(directory, neighbours, warnFile)
    const joining = planJoining(options, directory, credentials, warnFile)
    const identity = await loadIdentity(directory.identity, warnFile)
    const self = peerIdOf(identity)
    const name = options.name ?? `${hostname()}-${self.slice(-6)}`
    const events = new NodeEventSource(
      self,
      (peer) => peerRef(driver, peer),
      (detail, text) => logger.warn(detail, text),
    )
    let node: Node | undefined
    // During the start, warnings are kept, because its outcome says what matters. After it, they go to a listener, or
    // else to the log.
    const early: [code: string, text: string][] = []
    const warn = (code: string, text: string): void => {
      if (!started) early.push([code, text])
      else if (!events.emit('warning', { code, text })) logger.warn({ code }, text)
    }
    let started = false
    let fatal: Error | undefined
    const failed = Promise.withResolvers<never>()
    failed.promise.catch(() => {}) // after the start nobody waits for it
    if (store.facts.copied === 'torn')
      warn(
        'COPIED',
        `${directory.path} was copied from a peer that was running or had crashed, so the last changes may be missing. A peer without others continues from it. In a mesh, the others treat it as a new disk and fill it again; if all peers were copied like this, start them with moved: true (--moved)`,
      )
    const driver: MeshDriver = new MeshDriver({
      self,
      store,
      clock: realClock,
      random: realRandom,
      settings,
      found: joining.kind === 'found',
      moved: options.moved,
      onEvent: (event) => {
        if (fatal) return
        if (event.kind === 'fenced') network?.reboot()
        if (event.kind === 'warning') return warn(event.code, withNames(event.text, knownNames(driver)))
        logger.debug(event, event.kind)
        events.mesh(event)
      },
      onFatal: (error) => {
        fatal = error
        logger.fatal({ err: error }, error.message)
        events.emit('warning', { code: 'STOPPED', text: `this peer stops: ${error.message}` })
        failed.reject(error)
        void node?.close()
      },
    })
    const doorkeeper = new Doorkeeper(credentials, driver)
    undo.push(
      () => doorkeeper.stop(),
      () => driver.stop(),
    )
    const wanted = options.listen?.length ? options.listen : DEFAULT_LISTEN
    const network = await listenAgain(directory, wanted, (listen) =>
      startNetwork(
        {
          identity,
          boot: () => driver.boot,
          listen,
          announce: options.announce ?? [],
          allow: options.allow,
          deny: options.deny,
          trust: doorkeeper,
          meshId: () => driver.pointer?.meshId ?? joining.meshId,
          usedFeatures: () => directory.usedFeatures,
          mdns: options.mdns === true,
          name,
          logger,
        },
        driver,
      ),
    )
    undo.push(() => network.stop())
    doorkeeper.start(network)
    const runtime: Runtime = new Runtime({
      mesh: driver,
      store,
      clock: realClock,
      pause: realPause,
      types: options.actors ?? {},
      ciphers,
      logger,
      events: events.ofActors,
      statusOf: (actor) => actorStatusOf(driver, runtime, actor),
    })
    undo.push(() => runtime.close())
    let isCompared = false
    driver.onRegistry((state) => {
      events.registry(state)
      directory
        .rememberFeatures(state.usedFeatures)
        .catch((err) => logger.warn({ err }, 'cannot write features.json'))
      if (isCompared || !driver.admitted) return
      isCompared = true
      const text = typesWithoutClass(state, self, runtime.types)
      if (text !== undefined) warn('TYPE_WITHOUT_CLASS', text)
    })
    rememberKeys(directory.keyId, ciphers, driver, (err) =>
      logger.warn({ err }, `cannot write ${directory.keyId}`),
    )
    const description = {
      name,
      store: store.facts.storeId,
      addresses: network.addresses(),
      labels: options.labels ?? {},
      types: runtime.types,
      ...(options.resources && { resources: options.resources }),
      ...describeKeys(ciphers),
      canHost: options.host !== false,
      canKeep: options.keep !== false,
    }
    const startedAt = performance.now()
    const warnings = new Warnings({
      runtime,
      ofMesh: () => [
        ...meshTroubles(driver, performance.now() - startedAt),
        ...(credentials.present ? [] : [NO_SECRET]),
      ],
      head: () => driver.head() && peerRef(driver, driver.head()!).name,
      freeBytes: () => freeBytes(directory.path),
      warn: (code, text) => driver.warning(code, text),
    })
    const disk = inTime(realClock, () => diskUse(directory.path, store, keptLogs(driver)))
    const questions = new PeerQuestions(driver, realClock)
    const actorView = new ActorView({
      clock: realClock,
      driver,
      runtime,
      questions,
      statusOf: (actor) => actorStatusOf(driver, runtime, actor),
    })
    const figures = new Figures({
      mesh: driver,
      runtime,
      questions,
      refOf: (peer) => peerRef(driver, peer),
      warnings,
      disk,
    })
    undo.push(() => figures.stop())
    node = new Node({
      figures,
      actorView,
      warnings,
      directory,
      name,
      driver,
      network,
      runtime,
      events,
      description,
      doorkeeper,
      startedAt,
    })
    const whyNotReady = () => node?.whyNotReady
    const headChanges = countHeadChanges(node)
    const state = () =>
      peerState({ driver, runtime, disk, warnings, headChanges, risks: () => risksOf(driver) })
    const endMetrics = await offerMetrics({ peer: self, name, whyNotReady, state }, options.metrics, logger)
    undo.push(endMetrics)
    void node.closed.then(endMetrics)
    // Before the mesh exists: if a crash took the secret, nobody could ever join.
    if (joining.kind === 'found') await credentials.save()
    await driver.start(network, description, runtime.abilities)
    const over = new AbortController()
    undo.push(() => over.abort())
    const { joinTimeoutMs: timeoutMs } = options
    const joined = join(joining, { driver, network, credentials, logger, timeoutMs, signal: over.signal })
    await Promise.race([joined, failed.promise])
    await credentials.save()
    started = true
    for (const [code, text] of early) logger.warn({ code }, text)
    if (options.control === true || options.dashboard === true) {
      const { startControlServer } = await import('./control/server.ts')
      const control = await startControlServer(node, fileOf(options.actors ?? {}))
      undo.push(() => control.close())
      node.controlledBy(control)
    }
    if (options.dashboard === true) {
      const { serveDash } = await import('./dash/serve-dash.ts')
      const page = await serveDash({ dataDir: node.dataDir, changed: (text) => logger.warn(text) })
      undo.push(() => page.close())
      node.shownOn(page)
    }
    if (fatal) throw fatal // The caller could not listen for it yet.
    saveCompiledCode()
    return node
  } catch (error) {
    for (const step of undo.reverse()) await Promise.resolve(step()).catch(() => {})
    throw meshErrorOf(error)
  }
}
