import { type HostEngine, type HostImages, openHostEngine } from '@waiter/drivers/containers'
import type { StartStep } from '@waiter/drivers/process'
import type { ContainerSettings } from '../config/containers-schema.ts'
import type { ControlStart } from '../process/messages.ts'
import { type ImageParts, openHostImages } from './open-host-images.ts'

/** The parts of a control process that use the host's container engine. They outlive each scheduler. */
export interface HostContainers {
  readonly engine: HostEngine
  readonly images: HostImages
  /** The steps that provide the image of a service. */
  readonly startSteps: readonly StartStep[]
}

/** Builds the parts for containers. This module is loaded only if `scheduler-config.containers` is set. */
export function openHostContainers(
  message: ControlStart,
  settings: ContainerSettings,
  parts: ImageParts,
): HostContainers {
  const engine = openHostEngine(settings.socket, { hostId: message.host.hostId, directory: message.schedulerDirectory })
  const images = openHostImages(message, settings, engine, parts)
  return { engine, images, startSteps: [images.startStep] }
}
