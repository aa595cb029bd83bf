/** The records and files of the tokens' data directories. */
export { DataRecords } from './data-records.ts'
export { HostData } from './host-data.ts'
export { TemporaryFileRecords } from './temporary-file-records.ts'
