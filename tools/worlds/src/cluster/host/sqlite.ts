/** Replaces the SQLite driver by itself, with a list of the connections that a crashed process leaves open. */
import { DatabaseSync as Driver } from '@photostructure/sqlite';
import { ambient } from './ambient.ts';

export { backup, constants } from '@photostructure/sqlite';

export function DatabaseSync(...args: ConstructorParameters<typeof Driver>): object {
  const connection = new Driver(...args);
  ambient.host().connections.add({
    dispose: () => {
      if (!connection.isOpen) return;
      // The driver would keep the authorizer, and with it the whole process, in memory.
      connection.setAuthorizer(null);
      connection.close();
    },
  });
  return connection;
}
