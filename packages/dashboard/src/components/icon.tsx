import {
  Activity,
  ArrowRightToLine,
  ArrowUp,
  Ban,
  Bookmark,
  CalendarClock,
  ChartNoAxesColumn,
  Check,
  CheckCheck,
  ChevronDown,
  ChevronLeft,
  Circle,
  CircleDashed,
  CircleDollarSign,
  Clock,
  Columns3,
  Contrast,
  Copy,
  Cpu,
  Download,
  Ellipsis,
  Hand,
  Inbox,
  Info,
  KeyRound,
  Layers,
  Link2,
  ListFilter,
  ListTodo,
  Lock,
  Menu,
  Network,
  OctagonX,
  Pause,
  Pencil,
  Play,
  Plus,
  RotateCw,
  Route,
  ScrollText,
  Search,
  SlidersHorizontal,
  SquareTerminal,
  Table,
  Trash2,
  TriangleAlert,
  Webhook,
  WifiOff,
  X,
} from "lucide-react";

const icons = {
  // States of jobs.
  pending: Circle,
  blocked: CircleDashed,
  scheduled: Clock,
  active: Play,
  held: Hand,
  retrying: RotateCw,
  completed: Check,
  dead: X,
  cancelled: Ban,
  // Pages.
  overview: ChartNoAxesColumn,
  queues: Layers,
  jobs: ListTodo,
  failures: OctagonX,
  schedules: CalendarClock,
  workers: Cpu,
  tail: Activity,
  inbox: Inbox,
  runs: Route,
  cost: CircleDollarSign,
  cluster: Network,
  operations: CheckCheck,
  webhooks: Webhook,
  access: KeyRound,
  audit: ScrollText,
  settings: SlidersHorizontal,
  // What can be done, and the rest.
  search: Search,
  down: ChevronDown,
  layers: Layers,
  left: ChevronLeft,
  more: Ellipsis,
  pause: Pause,
  resume: Play,
  plus: Plus,
  close: X,
  copy: Copy,
  up: ArrowUp,
  filter: ListFilter,
  columns: Columns3,
  table: Table,
  download: Download,
  theme: Contrast,
  warn: TriangleAlert,
  edit: Pencil,
  move: ArrowRightToLine,
  trash: Trash2,
  terminal: SquareTerminal,
  lock: Lock,
  offline: WifiOff,
  bookmark: Bookmark,
  info: Info,
  menu: Menu,
  link: Link2,
} as const;

export type IconName = keyof typeof icons;

const filled = new Set<IconName>(["active", "resume"]);

/** 16 pixels wide, or 14 if `small`. Decoration: the word beside it, or the label of its button, says the same. */
export function Icon({ name, small, className = "" }: { name: IconName; small?: boolean; className?: string }) {
  const Shape = icons[name];
  return (
    <Shape
      className={`i ${small ? "i-s" : ""} ${className}`}
      strokeWidth={2.25}
      fill={filled.has(name) ? "currentColor" : "none"}
      aria-hidden
    />
  );
}
