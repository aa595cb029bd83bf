/** Plans `--containers`: the section in the server's configuration, and the access to the engine's socket. */
import { statSync } from 'node:fs'
import { WaiterError } from '@waiter/base'
import { findEngineSocket } from '@waiter/server'
import { parse } from 'yaml'
import { cliError } from '../errors.ts'
import { type Accounts, SIGN_OF_USE } from './accounts.ts'
import { SERVER_CONFIG } from './first-files.ts'
import { commandStep, fileStep, MARK, type Machine, type Step, UNITS } from './machine.ts'

const WAITER_DROP_IN = `${UNITS}/waiter.service.d/containers.conf`
const PODMAN_DROP_IN = `${UNITS}/podman.socket.d/waiter.conf`
export const CONTAINER_FILES: readonly string[] = [WAITER_DROP_IN, PODMAN_DROP_IN]

/** `podman.socket` creates this socket for root alone, in a folder that only root may enter. */
const PODMAN_SOCKET = '/run/podman/podman.sock'
const PODMAN_GRANT = `${MARK}
[Socket]
SocketGroup=waiter
SocketMode=0660
ExecStartPost=/bin/chmod o+x /run/podman
`
const SET_UID_WARNING =
  'A container can leave a set-uid program in its data directory. If users can log in here, mount /var/lib/waiter with nosuid,nodev.'
const REFUSES_COMMANDS =
  'Services without an image could connect to the containers of all owners, so Waiter will refuse them (allow-commands: false).'
const SECTION_HEAD = /^scheduler-config:\n(?= {2}process:)/m
const GROUP_READS_AND_WRITES = 0o060

export interface ContainersPlan {
  /** These steps come before systemd reads the units. */
  readonly files: readonly Step[]
  /** These steps come after that, if systemd runs. */
  readonly starts: readonly Step[]
  readonly warning: string
}

export function hasContainersSection(machine: Machine): boolean {
  return readSchedulerConfig(machine)?.containers !== undefined
}

/** @param wanted the value of `--containers`, or true if it has none */
export function planContainers(machine: Machine, wanted: string | true, accounts: Accounts): ContainersPlan {
  const scheduler = readSchedulerConfig(machine)
  const socket = wanted === true ? (scheduler?.containers?.socket ?? findSocket(machine)) : wanted
  if (!/^\/[\w./-]+$/.test(socket))
    throw cliError('usage', `--containers: ${JSON.stringify(socket)} is not an absolute path such as /run/docker.sock`)
  const isAdded = scheduler === undefined || isAsSetUp(machine, scheduler)
  if (!isAdded && scheduler.containers?.socket !== socket)
    throw cliError(
      'setup',
      `${SERVER_CONFIG} already has a section scheduler-config. Set "containers: { socket: ${socket} }" in it, and repeat the command.`,
    )
  // Commands could connect to the containers of every owner. But a server that is in use may already depend on them.
  const allowsCommands = isAdded
    ? accounts === 'existing' || machine.has(SIGN_OF_USE)
    : scheduler.containers?.['allow-commands'] !== false
  const section = isAdded ? [sectionStep(machine, socket, allowsCommands)] : []
  const isPodman = socket === PODMAN_SOCKET || socket === `/var${PODMAN_SOCKET}`
  const starts = isPodman ? [commandStep('open the socket', 'systemctl', 'restart', 'podman.socket')] : []
  // Root needs no grant, and services do not share its access.
  if (accounts !== 'shared') {
    const warning = allowsCommands ? SET_UID_WARNING : `${REFUSES_COMMANDS}\n${SET_UID_WARNING}`
    return { files: [...planOrder(machine, isPodman), ...section], starts, warning }
  }
  return {
    files: [...(isPodman ? planPodmanGrant(machine) : planGroupGrant(machine, socket)), ...section],
    starts,
    warning: `Whoever may open ${socket} can become root on this machine. This plan lets Waiter open it.\n${
      allowsCommands
        ? 'Services without an image can then open it, too. Set scheduler-config.containers.allow-commands to false to refuse them.'
        : 'Services without an image could open it too, so Waiter will refuse them (allow-commands: false).'
    }`,
  }
}

function planPodmanGrant(machine: Machine): readonly Step[] {
  return [
    fileStep(machine, PODMAN_DROP_IN, 'the group waiter may open the socket', PODMAN_GRANT),
    ...planOrder(machine, true),
  ]
}

function planOrder(machine: Machine, isPodman: boolean): readonly Step[] {
  const units = isPodman ? 'podman.socket podman.service' : 'docker.service'
  const order = fileStep(machine, WAITER_DROP_IN, 'Waiter starts after the engine', `${MARK}\n[Unit]\nAfter=${units}\n`)
  if (!isPodman) return [order]
  return [
    order,
    commandStep("open Podman's socket at boot", 'systemctl', ...machine.rootOption, 'enable', 'podman.socket'),
  ]
}

/** Only the unit gets the group, not the user, so that an undo takes the access away. */
function planGroupGrant(machine: Machine, socket: string): readonly Step[] {
  const stats = statSync(machine.locate(socket), { throwIfNoEntry: false })
  if (!stats?.isSocket())
    throw cliError('setup', `${socket} is not a socket. Start the engine, and repeat the command.`)
  if (stats.gid === 0 || (stats.mode & GROUP_READS_AND_WRITES) !== GROUP_READS_AND_WRITES)
    throw cliError('setup', `${socket} needs a group other than root that may read and write it, such as docker.`)
  const text = `${MARK}\n[Unit]\nAfter=docker.service\n\n[Service]\nSupplementaryGroups=${stats.gid}\n`
  return [fileStep(machine, WAITER_DROP_IN, `Waiter gets the group of ${socket}`, text)]
}

function sectionStep(machine: Machine, socket: string, allowsCommands: boolean): Step {
  const section = `  containers:\n    socket: ${socket}\n    allow-commands: ${allowsCommands}\n    separate-owners: true\n`
  return {
    text: `add scheduler-config.containers to ${SERVER_CONFIG}: images run on ${socket}`,
    run: () => {
      const text = machine.read(SERVER_CONFIG) ?? ''
      if (SECTION_HEAD.test(text)) machine.rewrite(SERVER_CONFIG, text.replace(SECTION_HEAD, `$&${section}`))
      else machine.append(SERVER_CONFIG, `\nscheduler-config:\n${section}`)
    },
  }
}

/** Tells whether the section has the form in which setup writes it, so that a further key can go below its head. */
function isAsSetUp(machine: Machine, scheduler: SchedulerConfig): boolean {
  return Object.keys(scheduler).join() === 'process' && SECTION_HEAD.test(machine.read(SERVER_CONFIG) ?? '')
}

function findSocket(machine: Machine): string {
  try {
    // The variables of the user who runs setup do not apply to the service.
    return findEngineSocket({ environment: {}, look: path => (machine.has(path) ? 'usable' : 'missing') })
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    throw cliError('setup', 'found no socket of Docker or Podman. Install and start one, or write --containers SOCKET.')
  }
}

interface SchedulerConfig {
  readonly containers?: { readonly socket?: string; readonly 'allow-commands'?: boolean }
}

/** Waiter itself reports mistakes in the file when it starts. */
function readSchedulerConfig(machine: Machine): SchedulerConfig | undefined {
  const section = parse(machine.read(SERVER_CONFIG) ?? '', { logLevel: 'silent' })?.['scheduler-config']
  return section === null ? {} : section
}
