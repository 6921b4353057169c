package jetstream

import (
	"strings"

	"github.com/millstream-io/millstream/proto/access"
)

// operation is a JetStream API request that is not about consumers.
type operation struct {
	subject string           // after apiPrefix; a final dot is followed by a stream name
	kind    string           // request.kind
	needs   access.Operation // on the stream's topic; 0 if the stream need not exist, or none is named
	serve   func(s *Service, r *request, name string) (answer any, err error)
}

var operations = []operation{
	{"INFO", "account_info", 0, (*Service).account},
	{"STREAM.NAMES", "stream_names", 0, (*Service).nameStreams},
	{"STREAM.LIST", "stream_list", 0, (*Service).listStreams},
	{"STREAM.CREATE.", "stream_create", 0, (*Service).createStream},
	{"STREAM.UPDATE.", "stream_update", access.AlterConfigs, (*Service).updateStream},
	{"STREAM.DELETE.", "stream_delete", access.Delete, (*Service).deleteStream},
	{"STREAM.INFO.", "stream_info", access.Describe, (*Service).inspectStream},
	{"STREAM.PURGE.", "stream_purge", access.Delete, (*Service).purgeStream},
	{"STREAM.LEADER.STEPDOWN.", "stream_leader_stepdown", access.Describe, (*Service).stepDownStream},
	{"STREAM.SNAPSHOT.", "stream_snapshot", access.Read, (*Service).backUpStream},
	{"STREAM.RESTORE.", "stream_restore", 0, (*Service).restoreStream},
	{"STREAM.MSG.GET.", "stream_msg_get", access.Read, (*Service).getMessage},
	{"STREAM.MSG.DELETE.", "stream_msg_delete", access.Delete, (*Service).deleteMessage},
}

// serve handles a request; subject is what follows apiPrefix.
func (s *Service) serve(subject string, r *request) {
	if target, ok := strings.CutPrefix(subject, "DIRECT.GET."); ok {
		s.directGet(r, target)
		return
	}
	s.asked.Add(1)
	if r.tooNew {
		r.fail(errRequiredLevel)
		return
	}
	if rest, ok := strings.CutPrefix(subject, "CONSUMER."); ok {
		s.consumers.api(rest, r)
		return
	}
	for _, op := range operations {
		name, ok := strings.CutPrefix(subject, op.subject)
		if ok && (name != "") == strings.HasSuffix(op.subject, ".") && !strings.Contains(name, ".") {
			r.kind = op.kind
			if op.needs != 0 {
				if err := s.authorize(r.who, op.needs, name); err != nil {
					r.fail(err)
					return
				}
			}
			r.answer(op.serve(s, r, name))
			return
		}
	}
	r.fail(unknownAPI(subject))
}
