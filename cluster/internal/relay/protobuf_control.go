package relay

// The second form of the messages that belong to no one kind of request; see protobuf.go.

import (
	"time"

	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

func cancelToProto(q cancelRequest, _ time.Time) *peerv1.CancelRequest {
	return &peerv1.CancelRequest{From: uint64(q.Call.From), Id: q.Call.ID}
}

func cancelFromProto(p *peerv1.CancelRequest, _ time.Time) cancelRequest {
	return cancelRequest{call{From: record.MemberID(p.From), ID: p.Id}}
}

func getVersionToProto(getVersion, time.Time) *peerv1.TableVersionRequest {
	return &peerv1.TableVersionRequest{}
}

func getVersionFromProto(*peerv1.TableVersionRequest, time.Time) getVersion { return getVersion{} }

func versionToProto(v version, _ time.Time) *peerv1.TableVersionResponse {
	return &peerv1.TableVersionResponse{Version: v.Table}
}

func versionFromProto(p *peerv1.TableVersionResponse, _ time.Time) version {
	return version{Table: p.Version}
}

func itemErrorsToProto(a responses[itemError], _ time.Time) *peerv1.ItemErrorsResponse {
	return &peerv1.ItemErrorsResponse{Items: mapped(a.All, func(e itemError) *peerv1.ItemErrorsResponse_Item {
		return &peerv1.ItemErrorsResponse_Item{Error: errorToProto(e.Err), Overloaded: e.Overloaded}
	})}
}

func itemErrorsFromProto(p *peerv1.ItemErrorsResponse, _ time.Time) responses[itemError] {
	return responses[itemError]{mapped(p.Items, func(e *peerv1.ItemErrorsResponse_Item) itemError {
		return itemError{Err: errorFromProto(e.Error), Overloaded: e.Overloaded}
	})}
}
