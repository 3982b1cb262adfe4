/** @packageDocumentation What a database's worker threads use, for programs that import it from here. */
export * from '@cluster/transactions/thread';
