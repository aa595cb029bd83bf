import { APP_CONTAINER, type PodBuildOrder, type PodTemplate, type ServiceDefinition } from '@waiter/services'

/**
 * Returns the service whose pod runs a build. It keeps what says where and how confined a pod runs. It loses everything
 * that would give the build data: Secrets, ConfigMaps, volumes, other containers and the data directory.
 */
export function describeBuild({ definition, source, memMb }: PodBuildOrder, image: string): ServiceDefinition {
  const {
    'config-maps': _configMaps,
    'data-directory': _data,
    'pod-template': template,
    gpus: _gpus,
    keep: _keep,
    secrets: _secrets,
    ...rest
  } = definition.effective
  const effective = { ...rest, image, release: source, mem: memMb, 'pod-template': reduceTemplate(template) }
  return { id: definition.id, core: {}, effective: effective as ServiceDefinition['effective'] }
}

function reduceTemplate({ metadata, spec }: PodTemplate = {}): PodTemplate {
  const { containers = [], initContainers: _init, volumes: _volumes, ...placement } = spec ?? {}
  const own = containers.filter(({ name }) => name === APP_CONTAINER).map(app => pick(app, KEPT_FIELDS))
  return { ...(metadata && { metadata }), spec: { ...placement, containers: own } }
}

const KEPT_FIELDS = ['name', 'imagePullPolicy', 'resources', 'securityContext']

function pick<T extends object>(object: T, keys: readonly string[]): T {
  return Object.fromEntries(Object.entries(object).filter(([key]) => keys.includes(key))) as T
}
