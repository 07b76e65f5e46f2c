// The recovery commands of the manual of 0.1.0, by its headings. Scripts of operators still use them.

export const EARLIER_PROCEDURES = {
  'Replace a disk or a machine': [
    'predastore node accept 2\n',
    'until predastore status --caught-up; do sleep 5; done\n',
  ],
  'Rebuild a damaged index': ['s3d rebuild-index\n'],
  'Replace a view': ['mv view "view.aside-$(date +%s)"\n'],
  'Restore lost metadata': [
    's3d rebuild-metadata\n',
    '[ ! -e nats ] || mv nats "nats.aside-$(date +%s)"\n',
    's3d rebuild-metadata --apply\n',
    'predastore orphans start --accept\n',
  ],
  'Restore from a copy': [
    'for old in nats view; do [ ! -e $old ] || mv $old "$old.aside-$(date +%s)"; done\nmkdir -p rebuild\n',
    's3d export-records > "rebuild/$(basename "$PWD").records.gz"\n',
    's3d rebuild-metadata --from-copies\n',
    's3d rebuild-metadata --from-copies --apply\n',
  ],
  'Restore from the shards alone': [
    's3d rebuild-metadata --from-shards --complete-uploads\ns3d rebuild-metadata --from-shards --complete-uploads --apply\n',
  ],
} as const;
