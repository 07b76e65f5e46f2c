// Answers `s3.admin.diagnostics`, from which `predastore support-bundle` gets the files of each node.

import { DIAGNOSTICS_CHARACTERS_MAX } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { redactedSettings, secretsIn, withoutSecrets } from './redact.ts';

export function startDiagnostics({ self, config }: FeatureContext, { metrics, processControl }: Runtime) {
  const parts = {
    log: () => processControl?.recentLog() ?? '',
    metrics: () => metrics.render(),
    settings: () => redactedSettings(config),
  };
  return {
    handlers: () =>
      resultHandlers<'AdminDiagnostics'>({
        AdminDiagnostics: async ({ part = 'log' }) => {
          const text = withoutSecrets(await parts[part](), secretsIn(config));
          const truncated = text.length > DIAGNOSTICS_CHARACTERS_MAX;
          return { node: self, text: text.slice(0, DIAGNOSTICS_CHARACTERS_MAX), truncated };
        },
      }),
  } satisfies Feature;
}
