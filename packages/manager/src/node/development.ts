import * as certificates from '@cluster/transport/node/support';
import { rethrowWithManagerCode } from './certificate-errors.ts';

/** Issues a node certificate from this user's development CA, and returns it with the development gossip key. */
export const developmentIdentity: typeof certificates.developmentIdentity = (clusterName, nodeId) =>
  certificates.developmentIdentity(clusterName, nodeId).catch(rethrowWithManagerCode);
