//go:build integration

package protocol

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hiddenFields depend on timing or on the installation, or would be on every line. They are shown if only= names them.
var hiddenFields = strings.Fields(`Version UnknownTags ThrottleMillis HeartbeatIntervalMillis AcquisitionLockTimeoutMillis ClientHost
	Epoch GroupEpoch AssignmentEpoch LeaderEpoch CurrentLeader AuthorizedOperations ProtocolMetadata`)

// printer turns a response into one line.
type printer struct {
	*player
	epochBefore int32
	only        []string
	grep        string
}

func (p *player) show(response kmsg.Response, epochBefore int32, only, grep string) string {
	p.messages = nil
	switch r := response.(type) {
	case *kmsg.FetchResponse:
		return p.showRecords(r)
	case *kmsg.ShareFetchResponse:
		mergeAcquired(r)
	}
	return cmp.Or(printer{p, epochBefore, split(only), grep}.structure(reflect.ValueOf(response).Elem(), true), "ok")
}

func (p printer) structure(structure reflect.Value, top bool) string {
	var shown []string
	for field, value := range structure.Fields() {
		name, inner := field.Name, p
		selected := slices.Contains(p.only, name)
		if selected {
			inner.only = nil
		}
		switch {
		case value.IsZero() && !selected && !strings.HasSuffix(name, "Offset"), slices.Contains(hiddenFields, name) && !selected:
		case strings.HasSuffix(name, "ErrorMessage"):
			p.messages = append(p.messages, value.Elem().String())
		case strings.HasSuffix(name, "ErrorCode"):
			if !value.IsZero() {
				shown = append(shown, name+"="+kerr.TypedErrorForCode(int16(value.Int())).Message)
			}
		case len(inner.only) > 0:
			if text := p.selectedIn(value); text != "" {
				shown = append(shown, text)
			}
		case (name == "MemberEpoch" || name == "Generation") && value.Int() > 0:
			if top {
				shown = append(shown, name+"="+[]string{"lower", "same", "higher"}[1+cmp.Compare(int32(value.Int()), p.epochBefore)])
			}
		default:
			if text := inner.value(name, value); text != "[]" && text != "" || selected {
				shown = append(shown, name+"="+text)
			}
		}
	}
	return strings.Join(shown, " ")
}

// selectedIn shows the selected fields and the errors below a field that is not selected itself.
func (p printer) selectedIn(value reflect.Value) string {
	switch value = reflect.Indirect(value); value.Kind() {
	case reflect.Struct:
		return p.structure(value, false)
	case reflect.Slice:
		return strings.Join(p.elements(value, p.selectedIn), "; ")
	}
	return ""
}

func (p printer) elements(list reflect.Value, show func(reflect.Value) string) (shown []string) {
	for _, element := range list.Seq2() {
		if text := show(element); text != "" && strings.Contains(text, p.grep) {
			shown = append(shown, text)
		}
	}
	slices.Sort(shown)
	return shown
}

func (p printer) value(name string, value reflect.Value) string {
	if value = reflect.Indirect(value); !value.IsValid() {
		return "null"
	}
	switch v := value.Interface().(type) {
	case string:
		return p.shorten(v)
	case [16]byte:
		for topic, id := range p.topicIDs {
			if id == v {
				return p.shorten(topic)
			}
		}
		return "unknown"
	case []byte:
		return p.bytes(name, v)
	case kmsg.ShareFetchResponseTopicPartitionAcquiredRecord:
		return fmt.Sprintf("%d-%dx%d", v.FirstOffset, v.LastOffset, v.DeliveryCount)
	}
	switch value.Kind() {
	case reflect.Struct:
		return "{" + p.structure(value, false) + "}"
	case reflect.Slice:
		return "[" + strings.Join(p.elements(value, func(v reflect.Value) string { return p.value(name, v) }), ",") + "]"
	}
	return fmt.Sprint(value)
}

// bytes shows a classic assignment as its partitions, and record batches as their offsets.
func (p printer) bytes(name string, encoded []byte) string {
	if name == "MemberAssignment" && len(encoded) > 0 {
		var assignment kmsg.ConsumerMemberAssignment
		p.must(assignment.ReadFrom(encoded))
		return p.value(name, reflect.ValueOf(assignment.Topics))
	}
	var batches []string
	for len(encoded) > 0 {
		var batch kmsg.RecordBatch
		p.must(batch.ReadFrom(encoded))
		batches = append(batches, fmt.Sprintf("%d-%d", batch.FirstOffset, batch.FirstOffset+int64(batch.LastOffsetDelta)))
		encoded = encoded[12+batch.Length:] // the length excludes the offset and itself
	}
	return "[" + strings.Join(batches, ",") + "]"
}

func (p *player) shorten(text string) string {
	for name, m := range p.members {
		if text == m.id {
			return name
		}
	}
	return strings.ReplaceAll(text, p.prefix, "$")
}

// mergeAcquired joins adjacent ranges with the same delivery count: clients do not care how a broker splits them.
func mergeAcquired(r *kmsg.ShareFetchResponse) {
	for _, topic := range r.Topics {
		for i, partition := range topic.Partitions {
			merged := partition.AcquiredRecords[:0]
			for _, next := range partition.AcquiredRecords {
				if n := len(merged) - 1; n >= 0 && merged[n].LastOffset+1 == next.FirstOffset && merged[n].DeliveryCount == next.DeliveryCount {
					merged[n].LastOffset = next.LastOffset
				} else {
					merged = append(merged, next)
				}
			}
			topic.Partitions[i].AcquiredRecords = merged
		}
	}
}

// showRecords shows the keys, values and headers in a fetch of one partition, as of a dead-letter topic.
func (p *player) showRecords(r *kmsg.FetchResponse) string {
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &r.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	shown := []string{fmt.Sprint("records=", len(fetched.Records))}
	for _, record := range fetched.Records {
		var headers []string
		for _, h := range record.Headers {
			if strings.HasSuffix(h.Key, ".message") {
				h.Value = []byte("...")
			}
			headers = append(headers, h.Key+"="+p.shorten(string(h.Value)))
		}
		slices.Sort(headers)
		shown = append(shown, fmt.Sprintf("{%q %q %s}", record.Key, record.Value, headers))
	}
	return strings.Join(shown, " ")
}
