package jsonschema

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// maxValidationSteps bounds the validation of one value. The estimate assumes that each part of the value meets the whole schema,
// so it far exceeds the actual work.
const maxValidationSteps = 100 * maxSteps

var errTooManyChoices = errors.New("the schema has too many choices in each other for a value of this size to be validated")

// AppendPayload implements schema.Transcoder. It validates the value.
func (s *Schema) AppendPayload(dst, text []byte) ([]byte, error) {
	compact, tree, err := jsontext.Read(string(text))
	if err != nil {
		return dst, err
	}
	c := comparison{efforts: map[validation]int{}}
	parts, depth := measure(tree)
	if effort := c.effort(s.Compiled, depth); effort >= endless || int64(parts)*int64(effort/unitsOfStep) > maxValidationSteps {
		return dst, errTooManyChoices
	}
	if err := s.Compiled.Validate(tree); err != nil {
		_, why, _ := strings.Cut(err.Error(), "\n") // the first line names only the schema's address
		return dst, errors.New(strings.Join(strings.Fields(strings.TrimPrefix(why, "- ")), " "))
	}
	return append(dst, compact...), nil
}

// PayloadJSON implements schema.Transcoder. It does not validate.
func (s *Schema) PayloadJSON(payload []byte) ([]byte, error) {
	if !json.Valid(payload) {
		return nil, errors.New("it is no JSON")
	}
	return payload, nil
}

// Fits reports whether a payload is valid, or is JSON that would take too long to validate.
func (s *Schema) Fits(payload []byte) bool {
	_, err := s.AppendPayload(nil, payload)
	return err == nil || errors.Is(err, errTooManyChoices)
}
