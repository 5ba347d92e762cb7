export { SqsError, type SqsErrorType, toSqsError } from "@corvo/transport";
