package source

import (
	wire "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// IsStaleHeader has the sinks of queries leave out change.HeaderTypes, since a result may have other values under the same names.
func (keySerde) IsStaleHeader(h wire.Header) bool { return change.IsTypesHeader(h) }
