import { quoteWord } from '@waiter/base'
import { APP_FILE } from '../app-file.ts'
import { findDjangoDirectory, findDjangoModule, renderWrapper } from '../kinds/python/django.ts'
import { HOST } from '../providers/provider.ts'
import { listDebugPages } from './django-debug.ts'
import { type Application, type Deployment, exportDefault, type IsSet, type Need } from './need.ts'

const MANAGE = /^(?:[\w-]+\/)?manage\.py$/
const OWN_COMMAND = /\bgunicorn --pythonpath .* --threads 8 waiter_django$/
const WRAPPED = /\bwaiter_django$/
const ASGI = /^ASGI_APPLICATION\s*=\s*["']([\w.]+)\.application["']/m
const HOSTS = 'DJANGO_EXTRA_HOSTS'
const LOCAL_HOSTS = '[".localhost", "127.0.0.1", "[::1]"]'
/** Channels reads the list while the application is imported, which is also when the settings get their module. */
const ALLOW_HOSTS = `import os
from django.conf import LazySettings

load_settings = LazySettings._setup


def load_with_hosts(self, *arguments):
    load_settings(self, *arguments)
    own = self.ALLOWED_HOSTS or (${LOCAL_HOSTS} if self.DEBUG else [])
    self.ALLOWED_HOSTS = [*own, *filter(None, os.environ.get("${HOSTS}", "").split(","))]


LazySettings._setup = load_with_hosts

`
/** Daphne's own option for this would also believe the first address of `x-forwarded-for`. */
const TRUST_PROTOCOL = `
settings.SECURE_PROXY_SSL_HEADER = settings.SECURE_PROXY_SSL_HEADER or ("HTTP_X_FORWARDED_PROTO", "https")
`

const NO_WEBSOCKETS: NonNullable<Need['fault']> = {
  name: 'websockets',
  isCertain: ({ search }) => search(/["']websocket["']\s*:/) !== undefined,
}

export const DJANGO_NEEDS: readonly Need[] = [
  {
    file: MANAGE,
    cmd: WRAPPED,
    edit: {
      // Otherwise Django refuses the token's host names unless ALLOWED_HOSTS lists them.
      name: `the token's host names in ${HOSTS}`,
      mark: HOSTS,
      apply: (cmd, deployment) => exportDefault(HOSTS, listHosts(deployment).join(',')) + cmd,
      files: application => ({
        '.waiter/waiter_django.py': ALLOW_HOSTS + renderWrapper(findDjangoModule(application)!),
      }),
    },
  },
  {
    package: /^daphne$/,
    cmd: OWN_COMMAND,
    when: servesPagesByAsgi,
    edit: {
      // Otherwise Gunicorn serves no WebSockets.
      name: 'Daphne in place of Gunicorn',
      mark: 'waiter_channels',
      apply: (cmd, _, application) => {
        const path = `${quoteWord(`.waiter:./${findDjangoDirectory(application)}`)}\${PYTHONPATH:+:$PYTHONPATH}`
        return cmd.replace(
          OWN_COMMAND,
          () => `PYTHONPATH=${path} daphne -b ${HOST} -p "$PORT" waiter_channels:application`,
        )
      },
      files: application => ({ '.waiter/waiter_channels.py': renderChannels(application) }),
    },
  },
  {
    package: /^channels$/,
    unlessPackage: /^daphne$/,
    cmd: OWN_COMMAND,
    code: ASGI,
    advise: () => "Gunicorn serves no WebSockets. Add daphne to the project's packages.",
    fault: NO_WEBSOCKETS,
  },
  {
    package: /^channels$/,
    cmd: OWN_COMMAND,
    code: ASGI,
    when: application => !servesPagesByAsgi(application),
    advise: () =>
      'For WebSockets, Waiter needs Channels 3 or later, and "http": get_asgi_application() in the router that ASGI_APPLICATION names.',
    fault: NO_WEBSOCKETS,
  },
  { file: MANAGE, package: /^django$/, advise: adviseHosts },
  {
    file: MANAGE,
    cmd: /\b(?:gunicorn|uvicorn|daphne) (?!.*waiter_django)/,
    code: /django\.contrib\.staticfiles/,
    unlessCode: /whitenoise|django_(?:on_)?heroku|\bstorages\b|staticfiles_urlpatterns|dj_static/i,
    advise: () =>
      "This command serves none of Django's static files. Use WhiteNoise, or remove the command, so that Waiter chooses one that does.",
  },
  { file: MANAGE, exposes: listDebugPages },
]

/** A router without `http` serves no pages, and Channels 2 has an older interface than the handler of static files. */
function servesPagesByAsgi(application: Application): boolean {
  const { search, read } = application
  const module = search(ASGI)?.match[1]
  if (module === undefined || /^channels[=~]=[12]\./im.test(read('requirements.txt'))) return false
  const code = read(`${findDjangoDirectory(application)}${module.replaceAll('.', '/')}.py`).replaceAll(/#.*/g, '')
  return (
    code.includes('get_asgi_application(') && (!code.includes('ProtocolTypeRouter(') || /["']http["']\s*:/.test(code))
  )
}

function listHosts({ hosts }: Deployment): readonly string[] {
  return hosts.map(host => host.replace(/^\*/, ''))
}

/** Many projects import their models in `asgi.py` before Django is set up, which works only under `manage.py`. */
function renderChannels(application: Application): string {
  const wrapper = renderWrapper(application.search(ASGI)!.match[1]!).replaceAll('StaticFiles', 'ASGIStaticFiles')
  return `${ALLOW_HOSTS}__import__("${findDjangoModule(application)}")\n\n${wrapper}${TRUST_PROTOCOL}`
}

/** The user's own command does not load the module that adds the token's names. */
function adviseHosts({ cmd, search }: Application, deployment: Deployment, isSet: IsSet): string | undefined {
  const [host = ''] = listHosts(deployment)
  const found = search(/^\s*ALLOWED_HOSTS\s*=\s*(\[[^\]]*\]|.*)/m)
  const allows = new RegExp(
    `ALLOWED_HOSTS[^\\]]{0,500}["'](?:\\*|${host.replaceAll('.', '\\.')})["']|heroku\\.settings\\(`,
  )
  if (found === undefined || WRAPPED.test(cmd) || host.endsWith('.localhost') || search(allows)) return undefined
  const variable = /["']([A-Z_]*HOST[A-Z_]*)["']/.exec(found.match[1]!)?.[1]
  const lead = 'Django refuses host names that it does not know.'
  if (variable === undefined)
    return `${lead} Add to the end of ${found.path}:\n  ALLOWED_HOSTS = [*ALLOWED_HOSTS, "${host}"]`
  return isSet(variable) ? undefined : `${lead} Write in ${APP_FILE}:\n  env: { ${variable}: ${host} }`
}
