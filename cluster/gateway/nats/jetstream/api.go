package jetstream

import "strings"

// operation is a request of the API that is not about consumers.
type operation struct {
	subject string // behind apiPrefix; a dot at its end stands before the name of a stream
	kind    string // request.kind
	serve   func(s *Service, r *request, name string) (answer any, err error)
}

var operations = []operation{
	{"INFO", "account_info", (*Service).account},
	{"STREAM.NAMES", "stream_names", (*Service).nameStreams},
	{"STREAM.LIST", "stream_list", (*Service).listStreams},
	{"STREAM.CREATE.", "stream_create", (*Service).createStream},
	{"STREAM.UPDATE.", "stream_update", (*Service).updateStream},
	{"STREAM.DELETE.", "stream_delete", (*Service).deleteStream},
	{"STREAM.INFO.", "stream_info", (*Service).inspectStream},
	{"STREAM.PURGE.", "stream_purge", (*Service).purgeStream},
	{"STREAM.MSG.GET.", "stream_msg_get", (*Service).getMessage},
	{"STREAM.MSG.DELETE.", "stream_msg_delete", (*Service).deleteMessage},
}

// serve answers a request; subject is what follows apiPrefix.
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
			r.answer(op.serve(s, r, name))
			return
		}
	}
	r.fail(unknownAPI(subject))
}
