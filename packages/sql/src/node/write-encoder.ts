/** Validates a write, and encodes it as a deterministic command in the form that the active command version allows. */
import { BlockCopier } from '@cluster/core/support';
import type { SqlValue, Statement } from '@cluster/transactions';
import { checkClockIndexes } from '../clock-indexes.ts';
import { encodeCommand } from '../commands.ts';
import { takeSettings } from '../declared-settings.ts';
import { mayShareEntry, packWrite } from '../packed.ts';
import { readScript, scriptKind, settingsOf, writeScriptSql } from '../script.ts';
import type { Settings } from '../settings.ts';
import { checkCount, checkDeferredKeys, parseStatements } from '../statements.ts';
import { withExactValues } from '../values.ts';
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
      this.#version.require('scripts');
      return this.#pack({ sql: writeScriptSql, params }, settingsOf(readScript(params)), true, key);
    }
    if (isVacuum(text)) {
      this.#version.require('vacuum');
      checkCount([], params);
      return this.#pack({ sql: vacuumSql, params }, vacuumSettings, false, key);
    }
    const { sql, settings } = takeSettings(text);
    const statement = withExactValues({ sql, params });
    checkClockIndexes(parseStatements(sql));
    if (!this.#version.supports('deferredKeys')) checkDeferredKeys(parseStatements(sql));
    if (settings !== null)
      this.#version.require(settings.keysUnchecked === true ? 'uncheckedKeys' : 'settings');
    return this.#pack(statement, settings, mayShareEntry(sql), key);
  }

  #pack(statement: Statement, settings: Settings | null, mayShare: boolean, key?: string): Uint8Array {
    const mark = this.#checksums.takeMark();
    const copy = mark === null ? {} : { copy: mark };
    const { atMs, seed } = timeAndSeed(this.#ports, this.#version.current);
    const ruled = {
      rules: this.#version.current,
      sql: statement.sql,
      params: statement.params,
      atMs,
      seed,
      ...copy,
    };
    // Releases without packed writes would skip them. They stop at the first versioned command, which is never packed.
    if (settings !== null || key !== undefined || !this.#version.hasApplied('packedWrites'))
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
