package history

// ProofTag is an empty tagged field of a group in an OffsetFetch request. With it, the leader epoch of each offset
// in the response is the one that proves it as a Position, or -1. Brokers that do not know the tag return the epoch that
// was committed.
const ProofTag uint32 = 0x51E7
