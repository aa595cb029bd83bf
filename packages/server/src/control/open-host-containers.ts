import { type HostEngine, type HostImages, openHostEngine, prepareContainers } from '@waiter/drivers/containers'
import type { OpenContainers, StartStep } from '@waiter/drivers/process'
import type { ContainerSettings } from '../config/containers-schema.ts'
import type { ControlStart } from '../process/messages.ts'
import { type ImageParts, openHostImages } from './open-host-images.ts'

/** The parts of a control process that use the host's container engine. They outlive each scheduler. */
export interface HostContainers {
  readonly engine: HostEngine
  readonly images: HostImages
  readonly open: OpenContainers
  /** The steps that provide the image of a service. */
  readonly startSteps: readonly StartStep[]
}

/** Builds the parts for containers. This module is loaded only if `scheduler-config.containers` is set. */
export function openHostContainers(
  message: ControlStart,
  settings: ContainerSettings & { readonly socket: string },
  parts: ImageParts,
): HostContainers {
  const engine = openHostEngine(settings.socket, { hostId: message.host.hostId, directory: message.schedulerDirectory })
  const images = openHostImages(message, settings, engine, parts)
  const open = prepareContainers(engine, {
    publishesPorts: settings['publish-ports'],
    pidsMax: settings['pids-max'],
    clusterName: message.settings['cluster-config'].name,
  })
  return { engine, images, open, startSteps: [images.startStep] }
}
