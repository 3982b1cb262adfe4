/** The codec of the transport, for the messages of the manager. */
export { codecHashOf, RecordPacker } from '@cluster/transport/codec';
