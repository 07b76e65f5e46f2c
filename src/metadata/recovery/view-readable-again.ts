// The error by which a start with a temporary view asks for a new start (temporary-view.ts). It has a module
// of its own because the node catches it, and loads the rest of the metadata plane only later.

import { PredastoreError } from '../../base/core/errors.ts';

export class ViewReadableAgain extends PredastoreError {
  constructor(path: string) {
    super('server-unsuitable', `the disk can read ${path} again`);
  }
}
