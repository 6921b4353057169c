package apiv1_test

import (
	"testing"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: a gRPC client that was generated for an earlier build understands this one. Method: every method, field and
// value of the contract as the descriptors have them, numbers and types included, against the list of what was released.
func TestContractStays(t *testing.T) {
	promise.Keep(t, "testdata/promised_contract.txt", promise.Contract(apiv1.File_proto_api_v1_record_proto.Package()))
}
