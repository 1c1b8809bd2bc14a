/** The in-memory bus and disk, shared by the test ledger, Cairn's own tests and the simulator. */
export { createMemoryBroker, MemoryBroker, type MemoryDelivery } from './broker.ts';
export { encodeHeaders, type MemoryBus } from './connection.ts';
export { MemoryDisk } from './disk.ts';
export { matchesSubject, SubjectTable } from './subject-table.ts';
