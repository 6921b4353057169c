package security

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Goal: write on a mailbox allows calls, and no repairs. Method: each kind of message follows an ordinary record, from a caller and from
// the application.
func TestCommandsInAMailbox(t *testing.T) {
	t.Parallel()
	topic := mailbox.Topic("bank", "account")
	edit := mailbox.Command{Verb: mailbox.Edit}.Message("x", "ann", "1", []byte("5"))
	for _, c := range []struct {
		message mailbox.Message
		want    fault.Code
	}{
		{edit, fault.TopicDenied},
		{mailbox.Command{Verb: mailbox.Skip}.Message("x", "ann", "1", nil), fault.TopicDenied},
		{mailbox.Message{Kind: mailbox.Expire}, fault.TopicDenied},
		{mailbox.Message{Kind: mailbox.Send, Headers: edit.Headers}, fault.None},
		{mailbox.Message{Kind: mailbox.Call, Method: "deposit"}, fault.None},
		{mailbox.Message{Kind: mailbox.Read}, fault.None},
	} {
		for _, codec := range []record.Codec{record.CodecNone, record.CodecSnappy} {
			p := broker.Produce{Topic: topic, Frame: frameOf(t, codec, record.Record{Value: make([]byte, 1000)}, c.message.Record())}
			newWorld(onTopic(write, topic)).ask(ann, "Produce", p).is(t, c.want)
			newWorld(onTopic(write, topic), onTopic(write, "bank-account-changelog")).ask(ann, "Produce", p).is(t, fault.None)
		}
		p := stream.Publish{Records: one(stream.Proposal{Record: c.message.Record()})}
		newWorld(onTopic(write, topic)).ask(ann, "Publish", broker.At{Topic: topic}, p).is(t, c.want)
	}
}
