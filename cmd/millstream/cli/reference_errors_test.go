//go:build node || integration

package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	rpc "google.golang.org/genproto/googleapis/rpc/code"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/reference"
)

// Goal: the reference has every error code, with its meaning and its form in each protocol. Method: generate the page, and compare.
func TestReferenceOfErrors(t *testing.T) {
	p := reference.New("Errors", "proto/fault/code.go")
	p.Paragraph("An error of a node has a code, a message, and often a hint about what to try. Codes are stable, " +
		"but a later release may add\n" +
		"some. [Troubleshooting](../operate/troubleshooting.md) goes by symptom.")
	p.Table("interface, where the code is", [][]string{
		{"[HTTP API](../clients/http.md)", "in `error.code` of the body"},
		{"gRPC", "in the `reason` of the status's `ErrorInfo`, or in an [`Error`](grpc.md#error) within a response"},
		{"[Kafka](../clients/kafka.md)", "only its number is sent. Where clients do not expect that number for a request, they get the " +
			"nearest one that they handle"},
		{"[command line](commands.md#exit-codes)", "it decides the exit code of a command that uses gRPC"},
	})
	p.Paragraph("JetStream, PostgreSQL, the REST proxy and the schema registry use the error codes of their own protocols.")
	p.Paragraph("\"Retry\" says whether the same request may succeed later. After a time-out or a broken " +
		"connection, the first attempt may have\n" +
		"taken effect.")
	constants := constantsIn(t, "../../../proto/fault/code.go", nil, "None")
	var rows [][]string
	for i, c := range constants[:len(constants)-1] { // the last one counts them
		if code := fault.Code(i); code != fault.None {
			rows = append(rows, errorRow(code, c.comment))
		}
	}
	slices.SortFunc(rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	p.Table("code, meaning, retry, Kafka, HTTP, gRPC, exit code", rows)
	p.Keep(t, referenceFolder+"errors.md")
}

func errorRow(code fault.Code, meaning string) []string {
	retry, kafka := "no", fmt.Sprint(code.Kafka())
	if code.Retryable() {
		retry = "yes"
	}
	if known := kerr.TypedErrorForCode(code.Kafka()); known.Code == code.Kafka() && known.Message != code.Reason() {
		kafka += " " + known.Message
	}
	return []string{
		reference.Code(code.Reason()), reference.Text(meaning), retry, kafka, strconv.Itoa(code.HTTP()),
		rpc.Code(code.GRPC()).String(), strconv.Itoa(refused("", fault.New(code, "an error")).code),
	}
}
