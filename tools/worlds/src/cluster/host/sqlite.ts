/** Replaces the SQLite driver by itself, with a list of the connections that a crashed process leaves open. */
import { DatabaseSync as Driver } from '@photostructure/sqlite';
import { ambient } from './ambient.ts';

export { backup, constants } from '@photostructure/sqlite';

type SqlFunction = (...args: never[]) => never;

/** The driver keeps a function for as long as any statement exists. Through this cell, it does not keep the statements or the process. */
const callThrough =
  (cell: { call: SqlFunction | null }): SqlFunction =>
  (...args) =>
    (cell.call as SqlFunction)(...args);

export function DatabaseSync(...args: ConstructorParameters<typeof Driver>): object {
  const connection = new Driver(...args);
  const define = connection.function.bind(connection);
  const cells: { call: SqlFunction | null }[] = [];
  ambient.host().connections.add({
    dispose: () => {
      for (const cell of cells) cell.call = null;
      if (!connection.isOpen) return;
      connection.setAuthorizer(null);
      connection.close();
    },
  });
  return Object.defineProperty(connection, 'function', {
    value: (name: string, options: object, call: SqlFunction) => {
      const cell = { call };
      cells.push(cell);
      define(name, options, callThrough(cell));
    },
  });
}
