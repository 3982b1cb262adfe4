/** The transport's codec, for the manager's messages. */
export { codecHashOf, RecordPacker } from '@cluster/transport/support';
