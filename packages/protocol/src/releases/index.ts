/** The calls that carry the archives of releases between routers and hosts. */
export { ReleaseServiceService } from '../generated/waiter/v1/releases.ts'
export { ReleaseClients, TRANSFER_MS_MAX } from './release-client.ts'
export { type ClusterReleases, createReleaseHandlers, type HeldReleases } from './release-service.ts'
