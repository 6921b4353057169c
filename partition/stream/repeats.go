package stream

// An added source begins at its own start, so it may copy what other sources of its origin have copied. It cannot skip those messages:
// a position does not say where it began, and a new destination may be meant for them. So it reports them, before it copies any.
//
// nats-server repeats them too, unless the stream has removed its first message or the source has a start time. Then it begins no earlier
// than the time of the stream's last message, which also skips messages that were never copied.

import (
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// maxNoticeBytes bounds a notice together with the earlier ones that it keeps.
const maxNoticeBytes = 4096

// mayRepeat reports whether a feed may want messages that another position has copied. The filters of a queue are unknown here, so two
// sources that both still read are compared only if neither has one.
func (f *feed) mayRepeat(p *position) bool {
	switch {
	case p == f.position || p.Origin != f.Origin || !p.Started && !p.Mirror:
		return false
	case p.Retired.IsZero():
		return p.Queue == "" && f.Queue == "" && p.Added.Before(f.Added) && p.sharesSubjects(f.position)
	}
	return p.Queue != "" || f.Queue != "" || p.sharesSubjects(f.position)
}

// describeRepeats says what an added source may copy again if its first record is at an offset; "" for nothing.
func (c *Core) describeRepeats(f *feed, first record.Offset) string {
	end, lasting := first, ""
	for _, p := range c.positions.byID {
		copied := max(p.Next, p.MirrorEnd)
		if copied <= first || !f.mayRepeat(p) {
			continue
		}
		if end = max(end, copied); p.Retired.IsZero() {
			lasting = ", and so may later ones until you remove one of the two"
		}
	}
	if end == first {
		return ""
	}
	text := fmt.Sprintf("a changed or added source of stream %s shares subjects with an earlier one: messages from sequence %d to %d may be "+
		"copied twice%s. Delete unwanted repeats after sequence %d here; their header Nats-Stream-Source has the origin's sequence",
		f.source.Name, sequence(first), end, lasting, c.index.End())
	if f.Queue == "" {
		text += fmt.Sprintf(". Give the source opt_start_seq %d to skip the rest of that range, with all its subjects", sequence(end))
	}
	return text + ". This report stays for a day, also after that"
}

// addNotice is notify that keeps a recent notice, which may be the only report of a loss.
func (c *Core) addNotice(p *position, text string) {
	earlier, at := p.Notice, p.NoticeAt
	if c.notify(p, "%s", text); !c.isRecent(at) {
		return
	}
	if p.Notice += ". " + at.Format(time.RFC3339) + ": " + earlier; len(p.Notice) > maxNoticeBytes {
		p.Notice = strings.ToValidUTF8(p.Notice[:maxNoticeBytes], "") + "… The log has the earlier reports"
	}
}
