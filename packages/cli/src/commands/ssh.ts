import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { APP_CONTAINER } from '@waiter/services'
import type { CommandContext } from '../context.ts'
import { cliError } from '../errors.ts'
import { textOf } from '../http/waiter-api.ts'
import { chooseInstance, type InstanceChoice } from './choose-instance.ts'

export interface SshOptions {
  readonly serviceId?: boolean
  readonly instanceId?: boolean
  readonly active: boolean
  readonly failed?: boolean
  readonly killed?: boolean
}

const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|::1)$/

/**
 * `waiter ssh`: runs a shell or a command in an instance's directory on its host, and returns the same exit code as
 * `ssh`. A local instance needs no ssh server.
 */
export async function ssh(
  context: CommandContext,
  name: string,
  words: readonly string[],
  options: SshOptions,
): Promise<number> {
  // Choose the instance states to search. An instance id is unambiguous, so with one, every state is searched unless a
  // flag excludes it.
  const wanted: InstanceChoice['states'] = (['active', 'failed', 'killed'] as const).filter(
    state => options[state] ?? options.instanceId,
  )
  if (wanted.length === 0) throw cliError('usage', 'no state of instances is left to look for')
  const { api, instance } = await chooseInstance(context, name, {
    isServiceId: options.serviceId === true,
    isInstanceId: options.instanceId === true,
    states: wanted,
    mode: 'any',
  })
  const inside = words.length === 0 ? 'sh' : `sh -c ${quote(words.join(' '))}`
  const pod = textOf(instance, 'k8s/pod-name')
  if (pod !== '') {
    const where = `-n ${textOf(instance, 'k8s/namespace')} ${pod} -c ${APP_CONTAINER}`
    throw cliError(
      'notDone',
      `the instance is a Kubernetes pod, which has no ssh server. Run: kubectl exec -it ${where} -- ${inside}`,
    )
  }
  const container = textOf(instance, 'container/name')
  if (container !== '')
    throw cliError(
      'notDone',
      `the instance is a container, which has no ssh server. On its host, run this with docker or podman: docker exec -it ${container} ${inside}`,
    )
  const directory = textOf(instance, 'log-directory')
  if (directory === '')
    throw cliError(
      'notDone',
      `Waiter does not say where instance ${textOf(instance, 'id')} is; only who manages it may know`,
    )
  const host = textOf(instance, 'host')
  // If the instance reports a loopback address, it runs on Waiter's own machine, so use the host of the cluster URL.
  const target = LOOPBACK.test(host) ? new URL(api.cluster.url).hostname.replace(/^\[|\]$/g, '') : host
  if (target.startsWith('-')) throw cliError('notDone', `${JSON.stringify(target)} is no host`)
  const { WAITER_SSH: program, SHELL: shell = '/bin/sh' } = context.io.environment
  const isHere = program === undefined && context.io.system.canHost && isOwnAddress(target) && existsSync(directory)
  context.io.err(`waiter: instance ${textOf(instance, 'id')} on ${isHere ? 'this machine' : target}`)
  const interactive = isHere ? `exec ${quote(shell)}` : 'exec "$SHELL"'
  const command = `cd ${quote(directory)} && ${words.length === 0 ? interactive : words.join(' ')}`
  return isHere ? await run(shell, ['-c', command]) : await run(program ?? 'ssh', ['-t', target, command])
}

/**
 * Returns true for an address of this machine. The address may still be a tunnel to another machine, so `waiter ssh`
 * also checks that the instance's directory exists here.
 */
function isOwnAddress(host: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap(addresses => addresses ?? [])
  return LOOPBACK.test(host) || own.some(({ address }) => address === host)
}

/** Quotes any text for a shell. */
function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`
}

function run(program: string, args: readonly string[]): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>()
  const child = spawn(program, args, { stdio: 'inherit' })
  child.once('error', error => reject(cliError('notDone', `cannot run ${program}: ${error.message}`, error)))
  child.once('close', code => resolve(code ?? 1))
  return promise
}
