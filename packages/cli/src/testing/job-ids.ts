// The IDs of the jobs in the fake server's responses.
export const jobA = "job_18a3f7c2e41b9a000000000c41";
export const jobB = "job_18a3f7c2e41b9a000000000c77";
