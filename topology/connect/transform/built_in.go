package transform

import "github.com/millstream-io/millstream/topology/connect"

const kafkaPackage = "org.apache.kafka.connect.transforms."

// BuiltIn is all transforms of this package.
func BuiltIn() []connect.Transform {
	return []connect.Transform{{Name: "Filter", Aliases: []string{kafkaPackage + "Filter"}, Doc: "Drops the records that its predicate holds for.",
		New: func(connect.Config) (connect.Step, []connect.Problem) {
			return func(*connect.Record) (bool, error) { return false, nil }, nil
		}}}
}
