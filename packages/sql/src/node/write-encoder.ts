/** Validates a write, and encodes it as a deterministic command of the active command version. */
import { BlockCopier } from '@cluster/core/support';
import type { SqlValue, Statement } from '@cluster/transactions';
import { checkClockIndexes } from '../clock-indexes.ts';
import { supports } from '../command-version.ts';
import { encodeCommand } from '../commands.ts';
import { takeSettings } from '../declared-settings.ts';
import { outdated } from '../errors.ts';
import { mayShareEntry, packWrite } from '../packed.ts';
import { readScript, scriptKind, settingsOf, writeScriptSql } from '../script.ts';
import type { Settings } from '../settings.ts';
import { checkCount, parseStatements } from '../statements.ts';
import { withExactValues, withoutTextCasts } from '../values.ts';
import type { ActiveVersion } from './active-version.ts';
import { isVacuum, vacuumSettings, vacuumSql } from './apply/vacuum.ts';
import type { BlockChecksums } from './integrity/block-checksums.ts';
import type { SqlPorts } from './ports.ts';
import { timeAndSeed } from './transactions/new-seed.ts';

export class WriteEncoder {
  readonly #ports: SqlPorts;
  readonly #version: ActiveVersion;
  readonly #checksums: BlockChecksums;
  /**
   * Commands that may share an entry are recognised by their backing buffers. Tracking each command would slow down the garbage
   * collector.
   */
  readonly #sharableBuffers = new WeakSet<ArrayBufferLike>();
  readonly #sharable = new BlockCopier();

  constructor(ports: SqlPorts, version: ActiveVersion, checksums: BlockChecksums) {
    this.#ports = ports;
    this.#version = version;
    this.#checksums = checksums;
  }

  /** Whether the command may share a Raft log entry with others. */
  mayShare(command: Uint8Array): boolean {
    return this.#sharableBuffers.has(command.buffer);
  }

  /** @param key the idempotency key. */
  encode(text: string, params: readonly SqlValue[], key?: string): Uint8Array {
    if (scriptKind(text) !== null) {
      const script = readScript(params);
      if (script.precondition === undefined)
        this.#checkWholeText(script.steps.filter((step) => step.kind === 'sql'));
      return this.#pack({ sql: writeScriptSql, params }, settingsOf(script), true, key);
    }
    if (isVacuum(text)) {
      checkCount([], params);
      return this.#pack({ sql: vacuumSql, params }, vacuumSettings, false, key);
    }
    const { sql, settings } = takeSettings(text);
    const statement = withExactValues({ sql, params });
    checkClockIndexes(parseStatements(sql));
    this.#checkWholeText([statement]);
    return this.#pack(statement, settings, mayShareEntry(sql), key);
  }

  /** @throws ClusterError `SQL_NODES_OUTDATED` if the result may have a parameter with a NUL, which the replicas would cut there. */
  #checkWholeText(statements: readonly Statement[]): void {
    if (supports(this.#version.current, 'wholeText')) return;
    const mayReturnRows = ({ sql }: Statement): boolean =>
      /\breturning\b/i.test(sql) || parseStatements(sql).some(({ readOnly }) => readOnly);
    if (statements.some(({ sql }) => withoutTextCasts(sql) !== sql) && statements.some(mayReturnRows))
      throw outdated(
        'it returns rows and has a NUL character in a parameter, which needs 0.11 on every replica',
      );
  }

  #pack(statement: Statement, settings: Settings | null, mayShare: boolean, key?: string): Uint8Array {
    const mark = this.#checksums.takeMark();
    const copy = mark === null ? {} : { copy: mark };
    const { atMs, seed } = timeAndSeed(this.#ports);
    const ruled = {
      rules: this.#version.current,
      sql: statement.sql,
      params: statement.params,
      atMs,
      seed,
      ...copy,
    };
    if (settings !== null || key !== undefined)
      return encodeCommand({
        ...ruled,
        ...(settings && { settings }),
        ...(key !== undefined && { idempotencyKey: key }),
      });
    if (!mayShare) return packWrite(ruled);
    const command = packWrite(ruled, (bytes) => this.#sharable.copy(bytes));
    if (command.byteOffset === 0) this.#sharableBuffers.add(command.buffer);
    return command;
  }
}
