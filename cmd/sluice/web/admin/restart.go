package admin

import (
	"net/http"
	"strconv"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Restart is whether a broker can be stopped now without the others' partitions refusing writes.
type Restart struct {
	Node kafkaproto.NodeID `json:"node"`
	Safe bool              `json:"safe"`
	// Replaceable is Safe for a restart with another configuration, which makes the check of the present one void.
	Replaceable bool `json:"replaceable"`
	// ACLs means that ACLs or blocks are stored, so another configuration must set authorizer.class.name.
	ACLs bool `json:"acls"`
	// Reasons say why not. Notes say what cannot be helped: partitions that need this broker however well the
	// others are.
	Reasons []string `json:"reasons"`
	Notes   []string `json:"notes"`
}

// safeToRestart answers /api/v1/safe-to-restart[?node=N]: 200 when it is, 409 when it is not.
func (s *Server) safeToRestart(w http.ResponseWriter, r *http.Request) {
	node := kafkaproto.NodeID(-1)
	if text := r.URL.Query().Get("node"); text != "" {
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil || id < 0 {
			say(w, http.StatusBadRequest, "node must be a broker id\n")
			return
		}
		node = kafkaproto.NodeID(id)
	}
	if s.o.Restart == nil || s.source.Load() == nil {
		say(w, http.StatusServiceUnavailable, "this broker is not serving: query another broker with ?node=\n")
		return
	}
	answer, known := s.o.Restart(r.Context(), node)
	if !known {
		say(w, http.StatusNotFound, "there is no broker "+strconv.Itoa(int(node))+"\n")
		return
	}
	code := http.StatusOK
	if !answer.Safe {
		code = http.StatusConflict
	}
	sayJSON(w, code, "application/json", answer)
}
