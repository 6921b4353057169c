package config

import (
	"errors"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: keys and values are validated independently, each by its own strategy, and a strategy alone has a note. Method: a table of
// settings, parsed and stored.
func TestValidationSettings(t *testing.T) {
	const byRecord = KeyValueStrategy + "=" + string(RecordNameStrategy)
	for settings, want := range map[string]*Validation{
		"":                           nil,
		KeyKeyValidation + "=false":  nil,
		byRecord:                     nil,
		KeyKeyValidation + "=true":   {Key: TopicNameStrategy},
		KeyValueValidation + "=true": {Value: TopicNameStrategy},
		byRecord + " " + KeyValueValidation + "=true " + KeyKeyValidation + "=true": {Key: TopicNameStrategy, Value: RecordNameStrategy},
	} {
		request := map[string]*string{}
		for key, value := range pairsOf(settings) {
			request[key] = &value
		}
		parsed, err := Parse(request)
		if stored := Stored(parsed.Overrides); err != nil || !reflect.DeepEqual(parsed.Validation, want) ||
			!reflect.DeepEqual(stored.Validation, want) || NamesValidation(stored.Overrides) != (settings != "") {
			t.Errorf("%q: parsed %+v, stored %+v, %v", settings, parsed.Validation, stored.Validation, err)
		}
		for _, e := range Describe(parsed) {
			if e.Key == KeyValueStrategy && (e.Note != "") != (settings == byRecord) {
				t.Errorf("%q: the strategy has the note %q", settings, e.Note)
			}
		}
	}
	if _, err := Parse(map[string]*string{KeyKeyStrategy: new("com.example.OwnStrategy")}); !errors.Is(err, fault.InvalidConfig) {
		t.Errorf("a strategy of one's own: %v", err)
	}
}
