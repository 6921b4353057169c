// Package lakereaders lets tests read Iceberg tables with PyIceberg, DuckDB and Spark. Each reader is one child process, which answers
// lines of JSON. A test is skipped without the tag integration, and if its reader is not in $CI_TOOLS:
//
//	.ci/install python/lakereaders && .ci/install python/spark
//
// All readers give a value in the same form:
//
//	null                    nil
//	boolean                 bool
//	int, long               "-12"
//	decimal                 "-1.50": no exponent, and as many digits after the point as the scale
//	float, double           strconv.FormatFloat(v, 'g', -1, bits): "0.1", "1e+06", "-0", "NaN", "+Inf"
//	date                    days since 1970: "-1"
//	time                    microseconds since midnight; Spark cannot read a table with this type
//	timestamp, timestamptz  microseconds since 1970
//	string                  the text
//	uuid                    "f79c3e09-677c-4bbd-a479-3f349cb785e7"
//	binary, fixed           lower-case hex
//	list                    []any
//	struct                  map[string]any
//	map                     map[string]any; a key whose form is no string is written as JSON
//
// Readers connect and listen only on loopback, and download nothing. The package must not use the code that it judges.
package lakereaders
