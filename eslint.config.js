// Lint rules. Sizes keep functions in the head; the determinism bans send time, chance and the
// environment through `platform` and `config`, so that tests can replace them.
import js from '@eslint/js';
import tseslint from 'typescript-eslint';

const banned = (object, property, message) => ({ object, property, message });
const bannedGlobals = ['setTimeout', 'setInterval', 'setImmediate'].map((name) => ({
  name,
  message: 'Use the Clock from platform/, so that tests can replace time.',
}));
const noDateNow = {
  selector: "NewExpression[callee.name='Date'][arguments.length=0]",
  message: 'Use the Clock from platform/.',
};

export default tseslint.config(
  { ignores: ['dist/', 'bin/', 'node_modules/', '.cache/', 'coverage/'] },
  js.configs.recommended,
  {
    files: ['**/*.ts'],
    extends: [...tseslint.configs.strictTypeChecked, ...tseslint.configs.stylisticTypeChecked],
  },
  {
    files: ['**/*.ts'],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      'max-lines': ['error', { max: 500, skipBlankLines: true, skipComments: true }],
      'max-lines-per-function': ['error', { max: 70, skipBlankLines: true, skipComments: true }],
      'max-params': 'off',
      '@typescript-eslint/max-params': ['error', { max: 4 }],
      complexity: ['error', 12],
      'no-console': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      // Off with reason: jest and library callbacks legitimately hand around unbound functions and empty stubs.
      '@typescript-eslint/no-empty-function': 'off',
    },
  },
  {
    files: ['src/**/*.ts'],
    ignores: [
      'src/base/platform/**',
      'src/base/native/**',
      'src/bin/**',
      'src/tools/cli/**',
      'src/tools/console/**',
      'src/s3/gateway-workers/worker-entry.ts',
    ],
    rules: {
      'no-restricted-properties': [
        'error',
        banned('Date', 'now', 'Use the Clock from platform/.'),
        banned('Math', 'random', 'Use Random from platform/.'),
        banned('process', 'env', 'Only entry points and src/tools/cli read the environment.'),
        banned('performance', 'now', 'Use the Clock from platform/.'),
      ],
      'no-restricted-globals': ['error', ...bannedGlobals],
      'no-restricted-syntax': ['error', noDateNow],
    },
  },
  {
    // What handles headers, URLs and forms as bytes. Documents are text.
    files: ['src/auth/*.ts', 'src/s3/gateway/*.ts'],
    ignores: ['src/s3/gateway/{declared-operation,document-codec,xml,acl-parameters,cross-origin}.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        noDateNow,
        {
          selector: 'CallExpression[callee.property.name=/^(trim|trimStart|trimEnd|normalize)$/]',
          message: 'Use trimmed() of core/text: a byte of "à" is a space to Unicode.',
        },
        {
          selector: 'Literal[regex.pattern=/\\\\[sS]/]',
          message: 'Name the characters: a byte of "à" is a space to Unicode.',
        },
      ],
    },
  },
  {
    files: ['test/**/*.ts', 'scripts/**/*.ts'],
    rules: {
      'max-lines-per-function': 'off',
      'no-console': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
      '@typescript-eslint/no-unsafe-assignment': 'off',
      '@typescript-eslint/no-unsafe-member-access': 'off',
      '@typescript-eslint/require-await': 'off',
    },
  },
  {
    // Tests need no types of their own; what is asserted has to be awaited all the same.
    files: ['test/**/*.ts'],
    ...tseslint.configs.disableTypeChecked,
    rules: {
      ...tseslint.configs.disableTypeChecked.rules,
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/await-thenable': 'error',
    },
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
  },
  {
    files: ['**/*.js', '**/*.cjs'],
    languageOptions: {
      globals: { process: 'readonly', module: 'writable', require: 'readonly', console: 'readonly' },
    },
  },
);
