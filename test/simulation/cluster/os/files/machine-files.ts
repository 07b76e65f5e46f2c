// The files of one simulated machine.

import type { SeededChance } from '../../../../support/seeded-chance.ts';
import type { SimTime } from '../../../sim-time.ts';

export class MachineFiles {
  readonly time: SimTime;
  readonly chance: SeededChance;

  constructor(time: SimTime, chance: SeededChance) {
    this.time = time;
    this.chance = chance;
  }

  cutPower(): void {
    this.time.note('power cut');
  }
}
