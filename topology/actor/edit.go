package actor

import (
	"bytes"
	"encoding/json"

	"github.com/millstream-io/millstream/state/serde"
)

// checkEdit rejects an operator's state that the type cannot decode. That includes a misspelled field, which JSON would drop in silence.
func checkEdit[S any](s serde.Serde[S], state []byte, info serde.Info) error {
	if _, _, err := serde.Decode(s, state, info); err != nil || s != serde.JSON[S]() {
		return err
	}
	strict := json.NewDecoder(bytes.NewReader(state))
	strict.DisallowUnknownFields()
	return strict.Decode(new(S))
}
