/** Plans the section `acme` of the server's configuration. */
import { cliError } from '../errors.ts'
import { SERVER_CONFIG } from './first-files.ts'
import type { Machine, Step } from './machine.ts'

const DOMAIN = /^(?=.{1,253}$)(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/
const TERMS = 'https://letsencrypt.org/repository/'

export function hasAcmeSection(machine: Machine): boolean {
  return /^["']?acme["']?\s*:/m.test(machine.read(SERVER_CONFIG) ?? '')
}

/** @param list the value of `--acme`: domains with commas between them */
export function planAcmeSection(machine: Machine, list: string | undefined): readonly Step[] {
  if (list === undefined) return []
  const domains = list.split(',').map(domain => domain.trim().toLowerCase())
  const wrong = domains.find(domain => !DOMAIN.test(domain))
  if (wrong !== undefined)
    throw cliError('usage', `--acme: ${JSON.stringify(wrong)} is not a domain. Write, for example, --acme example.com`)
  const section = `acme:\n  agree-to-terms: true\n  domains: [${domains.join(', ')}]\n`
  if (hasAcmeSection(machine)) {
    if (machine.read(SERVER_CONFIG)?.includes(section)) return []
    throw cliError('setup', `${SERVER_CONFIG} already has a section acme. Change it there, and leave out --acme.`)
  }
  return [
    {
      text: `add acme to ${SERVER_CONFIG}: Let's Encrypt certifies names in ${domains.join(', ')}, and you agree to ${TERMS}`,
      run: () => machine.append(SERVER_CONFIG, `\n${section}`),
    },
  ]
}
