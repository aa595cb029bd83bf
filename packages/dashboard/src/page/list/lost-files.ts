import { type ComponentChild, h } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { notice } from '../parts/elements.ts'
import { link, withPeriod } from '../state/address.ts'
import { callApi, pause, useLoop } from '../state/requests.ts'

const EVERY_MS = 30_000
/** The names are part of a URL, which load balancers limit. */
const QUERY_CHARS_MAX = 4_000

interface LostFilesProps {
  /** The services that the list shows. They may change with every update, so only a new view asks again at once. */
  readonly names: readonly string[]
  readonly view: string
}

/** Names the listed services whose applications have written files that would be lost. */
export function LostFiles({ names, view }: LostFilesProps): ComponentChild {
  const [found, setFound] = useState<readonly string[]>([])
  const latest = useRef(names)
  latest.current = names
  useLoop(view, () => ({
    step: async signal => {
      const response = await callApi(`/overview?name=${joinAtMost(latest.current)}`, { signal })
      const { services }: { services: readonly { name: string }[] } = await response.json()
      setFound(services.filter(row => 'temporary-files' in row).map(row => row.name))
      await pause(EVERY_MS)
    },
    // The page's stream reports a lost connection.
    onFailure: () => undefined,
    retryMs: EVERY_MS,
  }))
  const links = found
    .filter(name => names.includes(name))
    .map((name, at) => [at > 0 && ', ', link(withPeriod({ service: name }), h('bdi', null, name))])
  if (links.length === 0) return null
  return notice('warn', 'Waiter has found files that would be lost. To see them and keep them, open ', links, '.')
}

function joinAtMost(names: readonly string[]): string {
  const query = `${names.map(encodeURIComponent).join()},`
  return query.slice(0, query.lastIndexOf(',', QUERY_CHARS_MAX))
}
