// The reasons why a service cannot get its data directory, each with the command that resolves it.
import { quoteWord } from '@waiter/base'
import type { PrivateIdentity } from '../../description/private-service.ts'
import { type DataRecord, describeDataPlace, nameVolumeClaim } from './data-record.ts'

/** The limit on the data directories of one owner. It is needed because they outlive their tokens. */
export const DATA_DIRECTORIES_PER_OWNER_MAX = 1_000

export interface DataProblem {
  /** The code of the deployment error that requests get. */
  readonly code: 'data-unavailable'
  readonly message: string
  readonly advice: string
  /** Set if the problem ends without anybody's help, so requests should wait. */
  readonly isPassing?: true
}

function problem(message: string, advice: string): DataProblem {
  return { code: 'data-unavailable', message, advice }
}

function sayHowToMove(token: string): string {
  return `To use a copy on another host: waiter data assign ${quoteWord(token)} --node NODE.`
}

/** The texts of all problems. */
export const DATA_PROBLEMS = {
  hostUnreachable: ({ token, host }: DataRecord): DataProblem =>
    problem(
      `The data directory of ${token} is on the host ${host}, which is unreachable, so no instance starts elsewhere.`,
      `Bring that host back (see: waiter data list), and check that its disk is not full. Only if it is lost for good, use a copy on another host, which lacks all later writes: waiter data assign ${quoteWord(token)} --node NODE.`,
    ),
  hostLeft: ({ token, host }: DataRecord): DataProblem =>
    problem(
      `The data directory of ${token} is on the host ${host}, which is not in this cluster, so no instance starts.`,
      `${sayHowToMove(token)} To start with an empty directory: waiter data remove ${quoteWord(token)} --in-use.`,
    ),
  missing: (record: DataRecord, path: string): DataProblem =>
    problem(
      `The data directory of ${record.token} is missing on the host ${record.host}, so no instance starts.`,
      `Restore ${path} from a backup. To start with an empty directory: waiter data remove ${quoteWord(record.token)} --in-use.`,
    ),
  elsewhere: (record: DataRecord, wanted: string): DataProblem =>
    problem(
      `The data directory of ${record.token} is in ${describeDataPlace(record)}, so no instance starts in ${wanted}.`,
      `Undo the change of scheduler or namespace. To use a copy in the claim ${nameVolumeClaim(record)}: waiter data assign ${quoteWord(record.token)} --node ${quoteWord(wanted)}.`,
    ),
  claimMissing: (record: DataRecord): DataProblem =>
    problem(
      `The data directory of ${record.token} is missing, so no instance starts.`,
      `Restore ${describeDataPlace(record)} from a backup. To start with an empty directory: waiter data remove ${quoteWord(record.token)} --in-use.`,
    ),
  claimEnding: (identity: PrivateIdentity): DataProblem =>
    problem(
      `The data directory of ${identity.token} is being deleted in Kubernetes, so no instance starts.`,
      `Wait until the claim ${nameVolumeClaim(identity)} is gone. Kubernetes keeps it while a pod uses it.`,
    ),
  claimAwaitsStep: ({ token }: PrivateIdentity): DataProblem =>
    problem(
      `The data directory of ${token} has no claim, and only its release step creates one.`,
      'Send the service a request, and try again when the step has run.',
    ),
  claimRefused: ({ token }: PrivateIdentity, reason: string): DataProblem =>
    problem(
      `The data directory of ${token} gets no claim. ${reason}`,
      'An administrator must raise the quota, or give Waiter the verbs get, create and delete on persistentvolumeclaims.',
    ),
  foreignClaim: (identity: PrivateIdentity, namespace: string): DataProblem =>
    problem(
      `The data directory of ${identity.token} belongs to a Waiter with another cluster-config.name.`,
      `To take it over: kubectl -n ${namespace} label pvc ${nameVolumeClaim(identity)} waiter/cluster-`,
    ),
  foreignFiles: ({ token, host }: DataRecord, path: string, account: string): DataProblem =>
    problem(
      `The data directory of ${token} does not belong to the account that runs the service.`,
      `On the host ${host}, run: chown -R ${quoteWord(account)} ${quoteWord(path)}`,
    ),
  otherUser: ({ token, user }: DataRecord, wanted: string): DataProblem =>
    problem(
      `The data directory of ${token} belongs to the run-as-user ${user}, not to ${wanted}.`,
      `Keep run-as-user ${user}, or let an administrator run: waiter data assign ${quoteWord(token)} --run-as-user ${quoteWord(wanted)}. ` +
        `To delete the data instead: waiter data remove ${quoteWord(token)} --in-use.`,
    ),
  removing: ({ token, host }: DataRecord): DataProblem => ({
    isPassing: true,
    ...problem(
      `The data directory of ${token} is being removed from the host ${host}.`,
      'Wait until that is done (see: waiter data list).',
    ),
  }),
  removalRefused: ({ token }: DataRecord, reason: string): DataProblem =>
    problem(
      `The data directory of ${token} cannot be removed. ${reason}`,
      `Give Waiter the verbs get and delete on persistentvolumeclaims there. If the namespace is gone: waiter data remove ${quoteWord(token)}`,
    ),
  notWanted: ({ token, owner }: PrivateIdentity): DataProblem =>
    problem(
      `This version of ${token} gets no data directory, because the token is deleted, does not belong to ${owner}, or asks for none.`,
      'Use the current version of the token.',
    ),
  noRelease: (token: string, path: string): DataProblem =>
    problem(
      `${token} has no uploaded code, so it cannot keep the path ${path} beside it.`,
      'Write HOME in keep. Without a release, the command starts there.',
    ),
  overlap: (token: string, path: string, earlier: string, place: string): DataProblem =>
    problem(
      `${token} has kept ${earlier} before, so ${path} would begin without those files.`,
      `Write ${earlier} in keep again. If you no longer need its files, move ${place} elsewhere.`,
    ),
  nestedInUse: (token: string, inner: string, outer: string): DataProblem =>
    problem(
      `${token} has one version that keeps ${outer}, and one that keeps ${inner}. Waiter moves the files between them only while no other process of the token runs.`,
      `Let the old version stop first: waiter update ${quoteWord(token)} --single-instance true`,
    ),
  noDirectory: (token: string, path: string): DataProblem =>
    problem(
      `${token} cannot keep ${path}, because ${path} is no directory in the image.`,
      'Write a real directory in keep, and not a file or a symbolic link.',
    ),
  innerVolume: (token: string, path: string, volume: string): DataProblem =>
    problem(
      `${token} cannot keep ${path}, because the image has the VOLUME ${volume} in it, whose files would be lost.`,
      `Remove that VOLUME from the image, or write ${volume} in keep instead of ${path}.`,
    ),
  notSealed: ({ token, host }: DataRecord, path: string): DataProblem =>
    problem(
      `The data directory of ${token} has kept paths of an image, but does not belong to the account that runs Waiter.`,
      `On the host ${host}, restore ${path} with its original owners, as rsync -a does for root.`,
    ),
  onlyForImages: ({ token }: DataRecord, path: string): DataProblem =>
    problem(
      `The data directory of ${token} has the files of an image's users, so no process gets it.`,
      `Use an image again. Or save the files in ${path}, and start with an empty directory: waiter data remove ${quoteWord(token)} --in-use.`,
    ),
  tooLarge: (token: string, limit: string): DataProblem =>
    problem(
      `The data directory of ${token} has more than ${limit}, which is the limit, so no instance runs. Its files are kept.`,
      `Make room in it with waiter run ${quoteWord(token)} -- COMMAND, or let an administrator raise data-directory-bytes-max.`,
    ),
  tooMany: ({ owner }: PrivateIdentity): DataProblem =>
    problem(
      `${owner} has ${DATA_DIRECTORIES_PER_OWNER_MAX} data directories, which is the limit.`,
      'Remove those of deleted tokens: waiter data list, and waiter data remove TOKEN.',
    ),
} as const

/** Tells a user that a directory stays although its token has let go of it, and how to remove it. */
export function describeKeptData(record: DataRecord, asker: string): string {
  const { token, owner } = record
  const command = `waiter data remove ${quoteWord(token)}${asker === owner ? '' : ` --owner ${quoteWord(owner)}`}`
  return `The data of ${token} is kept in ${describeDataPlace(record)}. To delete it: ${command}`
}
