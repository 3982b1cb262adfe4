/** Selects the Raft group that all panels and breakpoints follow. */
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { growth, run, selectGroup } from '../state.ts';

export function GroupChoice(): JSX.Element | null {
  dependOn(growth);
  const groups = run.value?.log.groups;
  if (groups?.areSeveral !== true) return null;
  return (
    <label class="group">
      Raft group
      <select
        aria-label="Raft group"
        value={groups.selected}
        onChange={(event) => selectGroup(event.currentTarget.value)}
      >
        {groups.all.map((group) => (
          <option key={group} value={group}>
            {groups.nameOf(group)}
          </option>
        ))}
      </select>
    </label>
  );
}
