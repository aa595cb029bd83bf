import { nameSome, quoteWord } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import type { JsonObject } from '@waiter/documents'
import type { Symptom } from '@waiter/services'
import type { Deployment, FolderSource } from '../deployment.ts'
import { explainMissingPath } from '../folder/left-out.ts'
import { explainWindowsLineEnds } from '../folder/windows-line-ends.ts'

/** Returns advice for a version that does not serve, if the cause may lie in the folder, the image or the kept paths. */
export function listHints(
  deployment: Deployment,
  body: JsonObject,
  symptom: Symptom | null,
  output: readonly string[] = [],
): readonly string[] {
  const { token, kept } = deployment
  const ofFiles = kept?.paths.length ? [explainUnkeptFallback(token, kept.paths)] : []
  if (deployment.kind === 'tag') return ofFiles
  const isProcess = deployment.kind === 'folder' && !('dockerfile' in deployment.plan.start)
  return [...(isProcess ? listFolderHints(deployment, body, symptom, output) : listImageHints(symptom)), ...ofFiles]
}

function listFolderHints(
  { project, plan }: FolderSource,
  body: JsonObject,
  symptom: Symptom | null,
  output: readonly string[],
): readonly string[] {
  const lineEnds = explainWindowsLineEnds(String(body['cmd'] ?? ''), project)
  if (lineEnds !== undefined) return [lineEnds]
  if (plan.checksHostName && symptom === 'bad-request')
    return [`Django answers 400 to unknown host names. Add "${body['health-check-host']}" to ALLOWED_HOSTS.`]
  if (symptom === 'no-health-page')
    return [`An earlier version answered /status, so this one must, too. Or write in ${APP_FILE}: health-check-url: /`]
  if (plan.doubt !== undefined) return [plan.doubt]
  if (symptom === 'other-port')
    return [
      `In Node: listen(process.env.PORT). For a server with an option, add it to cmd in ${APP_FILE}: --port $PORT`,
      'If the application cannot change its port, deploy it again with --port PORT.',
    ]
  const hint = explainMissingPath(project.chosen, output) ?? adviseInstaller(project.chosen.files, body)
  return hint === undefined ? [] : [hint]
}

/** Some applications answer each page with an error until their installer has run, which may then delete itself. */
export function adviseInstaller(files: ReadonlySet<string>, body: JsonObject): string | undefined {
  const file = [...files].sort().find(path => /^(?:favicon\.\w+|robots\.txt)$/.test(path))
  if (!files.has('install.php') || file === undefined || body['health-check-url'] !== undefined) return undefined
  return `If the application fails until you have opened /install.php, write in ${APP_FILE}: health-check-url: /${file}`
}

function listImageHints(symptom: Symptom | null): readonly string[] {
  const isPortWrong = symptom === 'other-port' || symptom === 'closed-port'
  return isPortWrong ? ['If the image listens on another port, deploy it again with --port PORT.'] : []
}

/** A withdrawal returns to the earlier version as it was, whereas a rollback takes the kept paths along. */
function explainUnkeptFallback(token: string, paths: readonly string[]): string {
  return `The earlier version does not keep ${nameSome(paths)}, and may start without these files. Deploy a working version, or let the earlier one keep them: waiter rollback ${quoteWord(token)}`
}
