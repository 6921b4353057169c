package peerv1_test

import (
	"slices"
	"testing"

	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/promise"
)

// Goal: nodes of different builds connect, and read each other's letters and the records that they replicate. Method: every method,
// field and value of the three protobuf packages, against the list of what was released.
func TestNodeContractStays(t *testing.T) {
	promise.Keep(t, "testdata/promised_node_contract.txt", slices.Concat(
		promise.Contract(peerv1.File_proto_peer_v1_link_proto.Package()),
		promise.Contract(letterv1.File_proto_letter_v1_letter_proto.Package()),
		promise.Contract(diskv1.File_proto_disk_v1_metadata_proto.Package()),
	))
}
