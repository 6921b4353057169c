//go:build integration

package connect

import "strings"

// typed is a type of a database, with up to nine values as SQL.
type typed struct {
	name   string
	values []string
}

// typesOf has all types of a system, with their ordinary and their extreme values.
func typesOf(s system) (all []typed) {
	table := map[string]string{"mariadb": mysqlTypes + mariadbTypes, "mysql": mysqlTypes + onlyMySQLTypes}[s.name]
	if s.postgres {
		table = postgresTypes
	}
	for line := range strings.Lines(table) {
		if parts := strings.Split(strings.TrimSpace(line), " | "); len(parts) > 1 {
			all = append(all, typed{parts[0], parts[1:]})
		}
	}
	return all
}

const postgresTypes = `
boolean | true | false
smallint | -32768 | 0 | 32767
int | -2147483648 | 7
bigint | 9223372036854775807 | '-9223372036854775808'
oid | 4294967295
real | 0.1 | 'NaN' | '-Infinity' | 3.4028235e38 | 1e-45 | '-0'
float8 | 0.1 | 'NaN' | 'Infinity' | 1.7976931348623157e308 | 5e-324 | '-0' | 3
numeric | 1.500 | 'NaN' | 1e60 | -0.000000000000000000000000000001
numeric(30,9) | 123456789012345678901.123456789 | 'NaN' | 0 | -2.5
price | 1.125
money | -1234.56
text | '' | 'NULL' | E'a\\b\n"c"😀' | '{"a":1}' | '12'
varchar(5) | 'äöü' | ' '
char(4) | 'a'
"char" | 'x'
name | 'n'
bytea | '' | '\x00ff10'
bit(3) | B'101'
varbit | B'' | B'0011'
date | '2024-02-29' | 'infinity' | '-infinity' | '0044-03-15 BC' | '0001-01-01 BC' | '12345-06-07' | '0001-01-01'
time | '00:00' | '24:00' | '12:00:00.000001'
timetz | '10:15:00+05:30'
timestamp | '2024-01-31 10:15:00.000001' | 'infinity' | '-infinity' | '0044-03-15 12:00 BC' | '294276-01-01' | '1969-12-31 23:59:59.5'
timestamp(0) | '2024-01-31 10:15:00'
timestamptz | '2024-01-31 10:15:00.25+02' | 'infinity' | '0044-03-15 12:00+00 BC' | '12345-06-07 00:00+00'
interval | '1 year -2 days 3.5 seconds' | '0'
json | 'null' | '"word"' | '"{}"' | '{"b":1,"a":[null]}' | '12' | 'true'
jsonb | 'null' | '"word"' | '"[1]"' | '{"a":{"b":2.5},"c":12345678901234567890123}' | '[]' | '""'
xml | '<a>b</a>'
uuid | 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
inet | '192.0.2.1/24' | '2001:db8::1'
cidr | '192.0.2.0/24'
macaddr | '08:00:2b:01:02:03'
point | '(1.5,2)'
polygon | '((0,0),(1,1),(1,0))'
circle | '<(0,0),1>'
int4range | '[1,3]' | 'empty'
tstzrange | '[2024-01-01 00:00+00,)'
int4multirange | '{[1,3),[5,6)}'
tsvector | 'a:1 b'
pg_lsn | '0/16B3748'
mood | 'ok' | 'so, so'
pair | '(1,"a b")' | '(,)'
int[] | '{}' | '{1,NULL}' | '{{1,2},{3,4}}' | '[0:1]={5,6}' | '{{{1},{2}},{{3},{NULL}}}'
text[] | ARRAY['a,"b\', 'NULL', NULL, '', '{}'] | '{{a},{"}"}}'
float8[] | '{NaN,-Infinity,0.1}'
numeric(5,2)[] | '{1.5,NaN,NULL}' | '{{1,NaN}}'
bool[] | '{t,f,NULL}'
bytea[] | '{"\\x00",NULL}' | '{{"\\x01"}}'
date[] | '{2024-01-31,infinity}' | '{{2024-01-31},{2024-02-01}}'
timestamptz[] | '{"2024-01-31 10:15:00+00"}'
jsonb[] | ARRAY['null', NULL, '[1]', '"[2]"']::jsonb[] | ARRAY[['1'], ['[2]']]::jsonb[]
uuid[] | '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}'
mood[] | '{ok,"so, so"}'
pair[] | ARRAY['(1,a)']::pair[]
box[] | '{(1,1),(0,0);(2,2),(1,1)}'
`

const mysqlTypes = `
tinyint | -128 | 127
tinyint unsigned | 255
boolean | true | 2
smallint unsigned | 65535
mediumint | -8388608
int unsigned | 4294967295
bigint | -9223372036854775808
bigint unsigned | 18446744073709551615 | 0
decimal(65,30) | 12345678901234567890123456789012345.123456789012345678901234567890 | -0.5 | 0
decimal(5,0) zerofill | 12
float | 0.1 | 3.40282e38 | -1e-30
double | 0.1 | 1.7976931348623157e308 | 3
bit(1) | 0 | 1
bit(9) | 5 | 511
bit(64) | 18446744073709551615
year | 2155 | 0
date | '2024-02-29' | '0000-00-00' | '2024-00-00' | '0001-01-01' | '9999-12-31'
time(6) | '-838:59:59' | '25:00:00.000001' | '-00:00:00.5'
datetime(6) | '2024-01-31 10:15:00.000001' | '0000-00-00 00:00:00' | '1000-01-01'
datetime | '2024-01-31 10:15:00'
timestamp(3) NULL | '2024-01-31 10:15:00.125' | '0000-00-00 00:00:00'
char(4) | 'a' | ''
varchar(20) | 'ü😀''"\\' | 'a ' | '12'
varchar(9) CHARACTER SET latin1 | 'é€'
text CHARACTER SET utf16 | 'ü😀'
binary(3) | X'01' | X'000000'
varbinary(9) | '' | X'00ff'
longblob | X'00ff10'
enum('a', 'b c') | 'a' | 'b c'
set('a', 'b') | '' | 'a,b'
json | 'null' | '"word"' | '"{}"' | '{"a":[null,1.5]}' | '12' | '[]'
geometry | ST_GeomFromText('POINT(1 2)')
`

const mariadbTypes = `
uuid | 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
inet6 | '2001:db8::1' | '::ffff:192.0.2.1'
inet4 | '192.0.2.1'
`

const onlyMySQLTypes = `
vector(2) | STRING_TO_VECTOR('[1.5,2]')
varchar(20) | 'hello'
`
