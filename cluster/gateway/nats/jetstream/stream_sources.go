package jetstream

// The settings mirror and sources, and their state. The stream's actor does the copying.

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/nats/mapping"
)

var errMirrorChanged = &apiError{400, 10055, "stream mirror configuration can not be updated"}

// sourceCodes are the error codes that JetStream has twice: for a mirror, and for a source.
type sourceCodes struct {
	word                                                                      string
	name, twoFilters, filter, destination, overlap, consumer, size, notCopied int
}

var (
	ofMirror = sourceCodes{"mirror", 10142, 10150, 10151, 10154, 10152, 10213, 10030, 10029}
	ofSource = sourceCodes{"source", 10141, 10144, 10145, 10146, 10147, 10215, 10046, 10045}
)

// origins returns the mirror, or else the sources.
func (w *wanted) origins() ([]*js.StreamSource, sourceCodes) {
	if w.Mirror != nil {
		return []*js.StreamSource{w.Mirror}, ofMirror
	}
	return w.Sources, ofSource
}

func (w *wanted) copies() bool { return w.Mirror != nil || len(w.Sources) > 0 }

// readOrigins validates the mirror or the sources of a request, and completes them.
func (s *Service) readOrigins(r *request, w *wanted) error {
	if err := w.checkOrigins(); err != nil {
		return err
	}
	sources, codes := w.origins()
	for _, source := range sources {
		stored, subjects := storedSource(source), ">"
		name, _, _ := strings.Cut(source.Name, partitionMark)
		if origin := s.visible(r.who, name); origin != nil {
			if most := origin.config.MaxRecordBytes; w.MaxMsgSize > 0 && w.MaxMsgSize < most {
				return &apiError{400, codes.size, "stream " + codes.word + " must have max message size >= that of its origin"}
			}
			if w.Mirror != nil && w.Pedantic && w.MirrorDirect != origin.client.AllowDirect {
				return errPedantic.withText("pedantic mode: mirror_direct must equal allow_direct of the origin")
			}
			if subjects = origin.prefix + ">"; w.Mirror != nil {
				w.MirrorDirect = origin.client.AllowDirect
			}
		} else {
			subjects = cmp.Or(source.FilterSubject, subjects)
		}
		w.copied = append(w.copied, copiedSubjects(stored.Transforms, subjects)...)
	}
	return nil
}

// copiedSubjects returns filters for what a source stores. Subjects that stay as they are keep the origin's prefix, and so their keys.
func copiedSubjects(transforms []config.Mapping, unchanged string) (filters []string) {
	for _, t := range transforms {
		if t.Destination == "" {
			filters = append(filters, unchanged)
		} else {
			filters = append(filters, t.Compile().Filter())
		}
	}
	if len(filters) == 0 {
		return []string{unchanged}
	}
	return filters
}

// checkOrigins rejects what JetStream rejects, and origins outside the cluster.
func (w *wanted) checkOrigins() error {
	mirror := w.Mirror != nil
	if err := firstBroken([]consumerRule{
		{mirror && w.FirstSeq > 0, 400, 10143, "stream mirrors can not have first sequence configured"},
		{mirror && len(w.Subjects) > 0, 400, 10034, "stream mirrors can not contain subjects"},
		{mirror && len(w.Sources) > 0, 400, 10031, "stream mirrors can not also contain other sources"},
		{mirror && w.AllowMsgCounter, 400, 10173, "stream mirrors can not also calculate counters"},
		{mirror && w.AllowAtomicPublish, 400, 10198, "stream mirrors can not also use atomic publishing"},
		{mirror && w.AllowBatchPublish, 400, 10209, "stream mirrors can not also use batch publishing"},
		{mirror && w.AllowMsgSchedules, 400, 10186, "stream mirrors can not also schedule messages"},
		{mirror && w.SubjectDeleteMarkerTTL > 0, 500, 10052, "subject delete markers forbidden on mirrors"},
		{len(w.Sources) > 0 && w.AllowMsgSchedules, 400, 10187, "stream source can not also schedule messages"},
	}); err != nil {
		return err
	}
	sources, codes := w.origins()
	if len(sources) > config.MaxSources {
		return errInvalidConfig.withText("stream has %d sources, maximum allowed is %d", len(sources), config.MaxSources)
	}
	keys, consumers := map[string]bool{}, map[[2]string]bool{}
	for _, source := range sources {
		if err := checkOrigin(source, codes); err != nil {
			return err
		}
		stored := storedSource(source)
		switch key, consumer := stored.Key(), [2]string{stored.Name, stored.Queue}; {
		case keys[key]:
			return &apiError{400, 10140, "duplicate source configuration detected"}
		case stored.Queue != "" && consumers[consumer]:
			return &apiError{400, 10216, "duplicate stream source consumer detected"}
		default:
			keys[key], consumers[consumer] = true, true
		}
	}
	return nil
}

func checkOrigin(s *js.StreamSource, codes sourceCodes) error {
	reject := func(code int, text string) error { return &apiError{400, code, codes.word + " " + text} }
	switch {
	case s == nil || !config.ValidStreamName(s.Name):
		return reject(codes.name, "stream name is invalid")
	case s.External != nil:
		return errInvalidConfig.withText("%s %s: external and domain are not supported by Millstream, which copies streams only within its "+
			"cluster; leave them out, or use the NATS connector", codes.word, s.Name)
	case s.FilterSubject != "" && len(s.SubjectTransforms) > 0:
		return reject(codes.twoFilters, "with multiple subject transforms cannot also have a single subject filter")
	case s.FilterSubject != "" && !nats.ValidFilter(s.FilterSubject):
		return reject(codes.filter, "filter: invalid subject")
	case s.OptStartTime != nil && broker.CheckQueueTimes(fault.InvalidConfig, *s.OptStartTime) != nil:
		return errInvalidConfig.withText("opt_start_time must be in the years 0 to 9999")
	case len(s.SubjectTransforms) > config.MaxSubjects:
		return errInvalidConfig.withText("a %s has at most %d subject transforms", codes.word, config.MaxSubjects)
	}
	if c := s.Consumer; c != nil && (!config.ValidStreamName(c.Name) || !nats.ValidSubject(c.DeliverSubject) || s.OptStartSeq != 0 ||
		s.OptStartTime != nil || s.FilterSubject != "") {
		return reject(codes.consumer, "consumer config is invalid: it needs a name and a deliver subject, and excludes a filter and a start")
	}
	for i, t := range s.SubjectTransforms {
		_, err := mapping.Parse(t.Source, t.Destination)
		overlaps := func(other js.SubjectTransform) bool {
			a, b := cmp.Or(t.Source, ">"), cmp.Or(other.Source, ">")
			return nats.Covers(a, b) || nats.Covers(b, a) || codes == ofMirror && nats.Overlap(a, b)
		}
		switch {
		case errors.Is(err, mapping.ErrSource):
			return reject(codes.filter, "transform source: "+err.Error())
		case err != nil && t.Destination != "":
			return reject(codes.destination, "transform: "+err.Error())
		case slices.ContainsFunc(s.SubjectTransforms[:i], overlaps):
			return reject(codes.overlap, "filters can not overlap")
		}
	}
	return nil
}

// storedSource translates a valid source. The authorizer adds its owner.
func storedSource(s *js.StreamSource) config.StreamSource {
	out := config.StreamSource{Name: s.Name, StartSequence: s.OptStartSeq, Filter: s.FilterSubject}
	if s.OptStartTime != nil {
		out.StartTime = new(s.OptStartTime.UTC())
	}
	for _, t := range s.SubjectTransforms {
		out.Transforms = append(out.Transforms, config.Mapping(t))
	}
	if c := s.Consumer; c != nil {
		out.Queue, out.DeliverSubject = c.Name, c.DeliverSubject
	}
	return out
}

func shownSource(s *config.StreamSource) *js.StreamSource {
	out := &js.StreamSource{Name: s.Name, OptStartSeq: s.StartSequence, OptStartTime: s.StartTime, FilterSubject: s.Filter}
	for _, t := range s.Transforms {
		out.SubjectTransforms = append(out.SubjectTransforms, js.SubjectTransform(t))
	}
	if s.Queue != "" {
		out.Consumer = &js.SourceConsumer{Name: s.Queue, DeliverSubject: s.DeliverSubject}
	}
	return out
}

// withOrigins adds the mirror or the sources to a binding.
func (w *wanted) withOrigins(s *config.Stream) *config.Stream {
	sources, _ := w.origins()
	for _, source := range sources {
		if stored := storedSource(source); w.Mirror != nil {
			s.Mirror = &stored
		} else {
			s.Sources = append(s.Sources, stored)
		}
	}
	return s
}

// showOrigins is the reverse of withOrigins.
func showOrigins(out *js.StreamConfig, s *config.Stream) {
	if s.Mirror != nil {
		out.Mirror = shownSource(s.Mirror)
	}
	for i := range s.Sources {
		out.Sources = append(out.Sources, shownSource(&s.Sources[i]))
	}
}

// checkMirrorKept rejects an update that adds a mirror or changes it.
func (w *wanted) checkMirrorKept(st *streamView) error {
	if w.Mirror == nil || !st.bound() {
		return nil
	}
	if st.config.Mirror == nil || !st.config.Mirror.Equal(storedSource(w.Mirror)) {
		return errMirrorChanged
	}
	return nil
}

// withOriginStates completes the description of a stream. states lacks the sources that its leader does not know yet.
func withOriginStates(info *js.StreamInfo, st *streamView, states []stream.SourceStatus) *js.StreamInfo {
	codes := ofSource
	if st.config.IsMirror() {
		codes = ofMirror
	}
	for _, source := range st.config.Origins() {
		key := source.Key()
		out := &js.StreamSourceInfo{
			Name: source.Name, Active: -1, FilterSubject: source.Filter, SubjectTransforms: shownSource(&source).SubjectTransforms,
		}
		if i := slices.IndexFunc(states, func(s stream.SourceStatus) bool { return s.Key == key }); i >= 0 {
			state := states[i]
			if out.Lag, out.Seq, out.Active = uint64(state.Lag), uint64(state.Next), state.Silent; state.Problem != "" {
				out.Error = &js.SourceError{Code: 500, ErrCode: codes.notCopied, Description: state.Problem}
			}
		}
		if st.config.IsMirror() {
			info.Mirror = out
		} else {
			info.Sources = append(info.Sources, out)
		}
	}
	return info
}

// mirrorsOf returns the mirrors of a stream that the caller may describe, sorted by name.
func (s *Service) mirrorsOf(who caller.Who, name string) []*streamView {
	mirrors := slices.DeleteFunc(slices.Clone(s.current().mirrors[name]), func(st *streamView) bool {
		return !s.may(who, access.Describe, topicResource(st.topic.Name))
	})
	slices.SortFunc(mirrors, func(a, b *streamView) int { return strings.Compare(a.name, b.name) })
	return mirrors
}

// alternates lists a stream that has mirrors, and those. As in JetStream, a single node lists none.
func (s *Service) alternates(who caller.Who, st *streamView) (all []js.StreamAlternate) {
	mirrors := s.mirrorsOf(who, st.name)
	if len(mirrors) == 0 {
		return nil
	}
	if c := s.port.Cluster(who); len(c.Members) > 1 {
		for _, each := range append([]*streamView{st}, mirrors...) {
			all = append(all, js.StreamAlternate{Name: each.name, Cluster: c.ID})
		}
	}
	return all
}

// directTarget returns the name of the stream that serves a direct get. Every node reaches the origin, so a mirror with mirror_direct
// takes its place only while it does not exist.
func (s *Service) directTarget(who caller.Who, name string) string {
	if len(s.current().mirrors[name]) == 0 {
		return name
	}
	if _, err := s.lookup(name); err != nil {
		for _, mirror := range s.mirrorsOf(who, name) {
			if mirror.client.MirrorDirect && s.may(who, access.Read, topicResource(mirror.topic.Name)) {
				return mirror.name
			}
		}
	}
	return name
}

// flowAckRules are those of a consumer with the ack policy flow_control, through which a stream is copied.
func flowAckRules(c *js.ConsumerConfig) error {
	if c.AckPolicy != js.AckFlowControlPolicy {
		return nil
	}
	return firstBroken([]consumerRule{
		{c.DeliverSubject == "", 400, 10218, "flow control ack policy requires a push based consumer"},
		{c.MaxAckPending <= 0, 400, 10220, "flow control ack policy requires max ack pending"},
		{c.AckWait != 0, 400, 10221, "flow control ack policy requires unset ack wait"},
		{c.MaxDeliver > 0, 400, 10222, "flow control ack policy requires unset max deliver"},
	})
}
