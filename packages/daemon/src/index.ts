/**
 * The orderer as a process: configuration, logging, signals, HTTP listeners and the embedded
 * gateway. Commands that need only a part import it from another entry point, which does not load
 * the orderer.
 */
export { returnToServer } from './preferred-server.ts';
export { runOrderer } from './run-orderer.ts';
export { SignatureThreads } from './signature-threads.ts';
