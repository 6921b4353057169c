package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// SQLSTATEs, named as in appendix A of PostgreSQL's manual.
const (
	successfulCompletion       = "00000"
	warning                    = "01000"
	protocolViolation          = "08P01"
	featureNotSupported        = "0A000"
	characterNotInRepertoire   = "22021"
	invalidParameterValue      = "22023"
	activeTransaction          = "25001"
	readOnlyTransaction        = "25006"
	noActiveTransaction        = "25P01"
	inFailedTransaction        = "25P02"
	idleInTransactionTimeout   = "25P03"
	invalidStatementName       = "26000"
	invalidAuthorization       = "28000"
	invalidPassword            = "28P01"
	invalidCursorName          = "34000"
	invalidSavepoint           = "3B001"
	completionUnknown          = "40003"
	syntaxOrAccessRule         = "42000"
	insufficientPrivilege      = "42501"
	syntaxError                = "42601"
	undefinedObject            = "42704"
	undefinedTable             = "42P01"
	undefinedParameter         = "42P02"
	duplicateCursor            = "42P03"
	duplicateStatement         = "42P05"
	insufficientResources      = "53000"
	diskFull                   = "53100"
	tooManyConnections         = "53300"
	configurationLimitExceeded = "53400"
	programLimitExceeded       = "54000"
	notInPrerequisiteState     = "55000"
	queryCanceled              = "57014"
	adminShutdown              = "57P01"
	cannotConnectNow           = "57P03"
	idleSessionTimeout         = "57P05"
	systemError                = "58000"
	ioError                    = "58030"
	internalError              = "XX000"
	dataCorrupted              = "XX001"
)

var (
	statesOfCodes = map[fault.Code]string{
		fault.AuthenticationFailed: invalidPassword, fault.UnsupportedSASLMechanism: invalidAuthorization,
		fault.LoginUnavailable: cannotConnectNow, fault.Closing: adminShutdown, fault.UnknownTopicOrPartition: undefinedTable,
		fault.ResourceNotFound: undefinedObject, fault.PolicyViolation: configurationLimitExceeded, fault.Unknown: internalError,
	}
	statesOfFamilies = map[fault.Family]string{
		fault.FamilyCaller: syntaxOrAccessRule, fault.FamilyLimit: insufficientResources, fault.FamilyDamage: dataCorrupted,
	}
)

// sqlError is an error of the gateway itself.
type sqlError struct{ code, message, hint string }

func (e *sqlError) Error() string { return e.message }

func errorf(code, format string, args ...any) error {
	return &sqlError{code: code, message: fmt.Sprintf(format, args...)}
}

// withContext is an error with the text that psql shows as its CONTEXT.
type withContext struct {
	error
	context string
}

func (w withContext) Unwrap() error { return w.error }

// disconnect is an error that ends the connection.
type disconnect struct {
	cause Cause
	err   error // for the client; nil: nothing can be sent
}

func (d *disconnect) Error() string { return "the connection has ended: " + string(d.cause) }

var errClientClosed = &disconnect{cause: CauseClient}

func fatal(cause Cause, code, format string, args ...any) error {
	return &disconnect{cause, errorf(code, format, args...)}
}

// located is an error whose positions count from an offset in the text that the client has sent.
type located struct {
	error
	text   string
	offset int
}

func (l located) Unwrap() error { return l.error }

// relocated is for an error in a part of text that was parsed by itself, and begins at offset.
func relocated(err error, text string, offset int) error {
	if l, ok := errors.AsType[located](err); ok {
		return located{l.error, text, offset + l.offset}
	}
	return err
}

// unlocated is for an error in a text that the client has not sent with this statement. It gets no position.
func unlocated(err error) error {
	if err == nil {
		return nil
	}
	if l, ok := innermost(err); ok {
		err = l.error
	}
	return located{error: err}
}

// innermost returns the location that was added first, which knows the text of the error.
func innermost(err error) (l located, found bool) {
	for next, ok := errors.AsType[located](err); ok; next, ok = errors.AsType[located](next.error) {
		l, found = next, true
	}
	return l, found
}

func errorResponse(severity string, err error) *pgproto3.ErrorResponse {
	r := &pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity}
	words, code := fault.WordsOf(err), fault.CodeOf(err)
	if own, ok := errors.AsType[*sqlError](err); ok {
		r.Code, r.Message, r.Hint = own.code, own.message, own.hint
	} else if all := syntax.Errors(err); len(all) > 0 {
		r.Code, r.Message = all[0].Code, all[0].Message
		if l, ok := innermost(err); ok && l.text != "" && all[0].Pos.Line > 0 {
			r.Position = int32(1 + utf8.RuneCountInString(l.text[:min(l.offset+all[0].Pos.Offset, len(l.text))]))
		}
	} else {
		r.Message, r.Hint = words.Message, words.Hint
	}
	if w, ok := errors.AsType[withContext](err); ok {
		r.Where = cString(w.context)
	}
	if code.Denied() {
		r.Code = insufficientPrivilege
	} else if errors.Is(err, querymemory.ErrFull) {
		r.Code = querymemory.SQLState
	}
	if r.Message == "cached plan must not change result type" {
		r.Routine = "RevalidateCachedQuery" // JDBC and asyncpg prepare the statement again when they see this
	}
	r.Code = cmp.Or(r.Code, statesOfCodes[code], statesOfFamilies[code.Family()], systemError)
	r.Message, r.Hint = cString(r.Message), cString(r.Hint)
	return r
}

// cString makes text fit a field that a zero byte ends.
func cString(s string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\uFFFD"), "\uFFFD")
}

// warningPrefix marks the engine's notes that are warnings.
const warningPrefix = "warning: "

// notice sends information and warnings, unless client_min_messages hides them.
func (c *conn) notice(messages ...string) {
	for i, message := range messages {
		if strings.HasPrefix(message, warningPrefix) {
			c.warn(warning, message)
		} else if level := c.settings.current.values["client_min_messages"]; level != "warning" && level != "error" {
			c.sendNotices("NOTICE", successfulCompletion, messages[i:i+1])
		}
	}
}

func (c *conn) warn(code string, messages ...string) {
	if c.settings.current.values["client_min_messages"] != "error" {
		c.sendNotices("WARNING", code, messages)
	}
}

func (c *conn) sendNotices(severity, code string, messages []string) {
	for _, message := range messages {
		message = strings.TrimPrefix(message, warningPrefix)
		c.send(&pgproto3.NoticeResponse{Severity: severity, SeverityUnlocalized: severity, Code: code, Message: cString(message)})
	}
}
