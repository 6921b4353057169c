package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// quotingPart puts an error into all its texts.
type quotingPart struct{ err error }

func (p quotingPart) Run(context.Context) error { return fmt.Errorf("list: %w", p.err) }
func (p quotingPart) Warnings() []string        { return []string{fmt.Sprintf("no groups (%v)", p.err)} }

func (p quotingPart) Report(progress *mirror.Progress) {
	progress.Topics = append(progress.Topics, mirror.TopicProgress{Reason: p.err.Error()})
}

// Goal: what a broker says about rejected credentials leaves no task. Method: a part quotes the client's real error, which as the control
// has the password.
func TestMirrorRedactsRejectedLogins(t *testing.T) {
	address := saslBroker(t, "PLAIN", func([]byte) ([]byte, *kerr.Error) { return nil, kerr.SaslAuthenticationFailed })
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(plain.Auth{User: "ada", Pass: "hunter2"}.AsMechanism()))
	must(t, err)
	defer client.Close()
	part := quotingPart{client.Ping(t.Context())}
	if !strings.Contains(fmt.Sprint(part.err), "hunter2") {
		t.Fatalf("the client's error is %v", part.err)
	}
	m := &mirrorTask{parts: []site.Part{part}}
	m.ctx, m.stop = context.WithCancelCause(t.Context())
	m.run(part)
	err = context.Cause(m.ctx)
	for _, text := range []string{m.Warnings()[0], m.MirrorProgress().Topics[0].Reason, err.Error()} {
		if strings.Contains(text, "hunter2") || !strings.Contains(text, "correct the mirror's credentials") {
			t.Errorf("the task says %q", text)
		}
	}
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("the cause of %v is lost", err)
	}
}
