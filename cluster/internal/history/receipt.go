package history

import (
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// ReceiptKeeper is a connect.Bookkeeper that can tell from a short text whether its target still has what it has written. The text is
// committed with a partition's offset, and ends with its reading: when a user moves the offset, or the topic is recreated. See
// Lasting for the exception.
type ReceiptKeeper interface {
	// Receipts is called before Open with the committed receipts; see CutAccepted. The plugin updates the map in its methods, at the latest
	// when it reports records as durable. A receipt has at most MaxReceiptBytes characters, of base64url and dots.
	Receipts(map[connect.Partition]string)
}

// MaxReceiptBytes leaves room for the rest of an offset's metadata.
const MaxReceiptBytes = 2900

// Accepted marks the receipt of an offset that a user has set unchanged, which accepts the target as it is.
func Accepted(receipt string, at record.Offset) string {
	if receipt, _ = CutAccepted(receipt); receipt == "" {
		return ""
	}
	return strconv.FormatInt(int64(at), 10) + "=" + receipt
}

// Lasting returns what a receipt keeps when a user moves its offset, unless to the partition's start: the text from its first dot on.
func Lasting(receipt string) string {
	if dot := strings.IndexByte(receipt, '.'); dot >= 0 {
		return receipt[dot:]
	}
	return ""
}

// CutAccepted removes the mark of Accepted, and reports whether there was one.
func CutAccepted(text string) (receipt string, isAccepted bool) {
	if _, receipt, isAccepted = strings.Cut(text, "="); !isAccepted {
		return text, false
	}
	return receipt, true
}
