import { type ComponentChild, h } from 'preact'
import type { Members } from '../messages.ts'
import { badge, card, empty, notice, scrolling, table } from './parts/elements.ts'
import { count, NONE } from './parts/format.ts'
import type { PageProps } from './state/stream.ts'

export function ClusterPage({ parts: { cluster } }: PageProps): ComponentChild {
  if (cluster === undefined) return null
  return [
    h('h1', null, 'Cluster'),
    cluster.leader === null
      ? notice('bad', 'There is no leader. Running instances serve, but no instance can start.')
      : h('p', null, `The leader is ${cluster.leader}, in term ${cluster.term}.`),
    card('Control nodes', scrolling(controlNodes(cluster))),
    card('Hosts', cluster.hosts.length === 0 ? empty('No host reports instances.') : scrolling(hosts(cluster))),
    card(
      'Routers',
      cluster.routers.length === 0 ? empty('Only a leader knows the routers.') : scrolling(routers(cluster)),
    ),
  ]
}

function controlNodes({ members, leader, 'commit-index': committed }: Members): ComponentChild {
  const ifLed = (content: ComponentChild): ComponentChild => (leader === null ? NONE : content)
  return table(members, member => member.node, [
    { title: 'Node', cell: member => member.node },
    { title: 'State', cell: member => ifLed(member['active?'] ? badge('up', 'good') : badge('unreachable', 'bad')) },
    { title: 'Role', cell: member => (member['leader?'] ? 'leader' : member.role) },
    { title: 'Address', class: 'wide', cell: member => member.address },
    { title: 'Release', class: 'wide', cell: member => member.release },
    {
      title: 'Entries behind',
      class: 'number',
      cell: member => ifLed(count(Math.max(0, committed - member['match-index']))),
    },
  ])
}

function hosts(cluster: Members): ComponentChild {
  const nodesOf = (host: string) => cluster.members.filter(member => member.host === host).map(({ node }) => node)
  return table(cluster.hosts, host => host.host, [
    { title: 'Host', cell: host => host.host },
    { title: 'State', cell: hostState },
    { title: 'Control nodes', class: 'wide', cell: ({ host }) => nodesOf(host).join(', ') || NONE },
    { title: 'Instances', class: 'number', cell: host => count(host.instances) },
  ])
}

function hostState(host: Members['hosts'][number]): ComponentChild {
  if (host.contact !== 'up') return badge(host.contact === 'lost' ? 'lost' : 'declared dead', 'bad')
  return host['left?'] ? badge('leaving', 'warn') : drainState(host)
}

function drainState(one: { readonly 'drains?': boolean }): ComponentChild {
  return one['drains?'] ? badge('draining', 'warn') : badge('up', 'good')
}

function routers(cluster: Members): ComponentChild {
  const sorted = cluster.routers.toSorted((one, other) => one.id.localeCompare(other.id))
  return table(sorted, router => router.id, [
    { title: 'Router', cell: router => router.id },
    { title: 'State', cell: drainState },
    { title: 'Node', class: 'wide', cell: router => router.node },
    { title: 'Address', class: 'wide', cell: router => router.url },
  ])
}
