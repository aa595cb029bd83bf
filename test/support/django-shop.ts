// For the tests that deploy `test/applications/django-shop`.

/** A sequence ignores transactions, so it also counts the runs that fail. */
export function composeMigration(version: number, previous: number | undefined, sql: string): string {
  const statements = [`select nextval('begun_${version}')`, sql, `create table table_${version} (id int)`]
  return `from django.db import migrations
class Migration(migrations.Migration):
    dependencies = ${previous === undefined ? '[]' : `[("shop", "m${previous}")]`}
    operations = [migrations.RunSQL(${JSON.stringify(statements)})]
`
}
