import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { type FileSystem, type LockOutcome, nodeFileSystem, openWal } from '../../src/node/index.ts'
import { FaultDisk } from './support/fault-disk.ts'
import { createLogStorageContract, type StorageUnderTest } from './support/log-storage-contract.ts'
import { MemoryDisk, MemoryLogStorage } from './support/memory-log-storage.ts'

createLogStorageContract(t, 'memory', () => {
  const disk = new MemoryDisk()
  return { open: async () => new MemoryLogStorage(disk), crash: random => disk.crash(random) }
})

let salt = 0
for (const segmentBytesMax of [120, 1 << 20]) {
  createLogStorageContract(t, `write-ahead log, segments of ${segmentBytesMax} bytes`, () => {
    const disk = new FaultDisk()
    const newSalt = (): number => ++salt
    return {
      open: () => openWal({ directory: '/raft', fileSystem: disk.open(), segmentBytesMax, newSalt }),
      crash: random => {
        disk.crash()
        disk.restart('any part is lost', random)
      },
    }
  })
}

createLogStorageContract(t, 'write-ahead log on the real file system', createOnRealDisk, { crashesAnywhere: false })

function createOnRealDisk(): StorageUnderTest {
  const directory = mkdtempSync(join(tmpdir(), 'raft-wal-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  // The process dies without a power failure, so all writes survive.
  let lock: LockOutcome | undefined
  // A crashed log does not close its files.
  const files: ({ close(): Promise<void> } | undefined)[] = []
  t.teardown(async () => void (await Promise.all(files.map(file => file?.close()))))
  const keep = <File extends (typeof files)[number]>(file: File): File => {
    files.push(file)
    return file
  }
  const fileSystem: FileSystem = {
    ...nodeFileSystem,
    open: (path, mode) => nodeFileSystem.open(path, mode).then(keep),
    openRead: path => nodeFileSystem.openRead(path).then(keep),
    lock: async path => (lock = await nodeFileSystem.lock(path)),
  }
  return {
    open: () => openWal({ directory, fileSystem, segmentBytesMax: 4096 }),
    crash: () => lock?.kind === 'locked' && lock.release(),
  }
}
